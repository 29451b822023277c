//! POST /api/v2/write: the route to which clients of InfluxDB 2 write. As in InfluxDB 1.8 the bucket is `DATABASE/POLICY`, or
//! `DATABASE` for the default retention policy, and the organisation does not matter.

use super::{Destination, Dialect, split_policy, write_to};
use crate::call::Call;
use crate::reply::Reply;
use line::Precision;

pub async fn write(call: Call) -> Reply {
    match destination(&call.param("bucket"), &call.param("precision")) {
        Ok(destination) => write_to(call, destination, Dialect::Kapacitor).await,
        Err(text) => Reply::bad_request(&text).closing(),
    }
}

fn destination(bucket: &str, precision: &str) -> Result<Destination, String> {
    let precision = match precision {
        "" | "ns" => Precision::Nano,
        "us" => Precision::Micro,
        "ms" => Precision::Milli,
        "s" => Precision::Second,
        other => return Err(format!("invalid precision {other:?} (use ns, us, ms or s)")),
    };

    let Some((db, rp)) = split_policy(bucket) else {
        return Err(format!("invalid bucket {bucket:?}: write DATABASE/RETENTION-POLICY, or DATABASE"));
    };
    Ok(Destination { db, rp, precision })
}

#[cfg(test)]
mod tests {
    use super::destination;

    #[test]
    fn buckets() {
        for (bucket, expected) in [
            ("telegraf/autogen", Some(("telegraf", "autogen"))),
            ("telegraf", Some(("telegraf", ""))),
            ("a/b/c", Some(("a", "b/c"))),
            ("", None),
            ("/autogen", None),
            ("telegraf/", None),
        ] {
            let found = destination(bucket, "ns").ok();
            let found = found.as_ref().map(|found| (&*found.db, &*found.rp));
            assert_eq!(found, expected, "{bucket}");
        }

        assert!(destination("a", "m").is_err_and(|text| text.contains("use ns, us, ms or s")));
    }
}
