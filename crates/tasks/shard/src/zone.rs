//! The time zone in which tasks read the hour and the day of a time: the server's, as in Kapacitor. A task
//! keeps the zone that it was started with, so that a replay and all members of a cluster read the same.

use jiff::tz::TimeZone;

/// The server's zone, as a name or as the rules of a POSIX `TZ`. Empty when it has neither, as with a copy of
/// `/etc/localtime`: then each member reads times in its own.
pub fn local() -> String {
    let variable = std::env::var("TZ").unwrap_or_default();
    match TimeZone::try_system() {
        Ok(zone) => zone.iana_name().map_or(variable, str::to_owned),
        Err(error) => {
            if !variable.is_empty() {
                tracing::warn!(
                    TZ = variable,
                    %error,
                    "TZ names no time zone: tasks read times in UTC; set it to a name such as Asia/Kolkata"
                );
            }
            "UTC".into()
        }
    }
}

/// The zone that [`local`] gave; `None` for the member's own.
pub fn named(name: &str) -> Option<TimeZone> {
    if name.is_empty() {
        return None;
    }
    TimeZone::get(name).or_else(|_| TimeZone::posix(name)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::Timestamp;
    use jiff::tz::TimeZoneDatabase;

    #[test]
    fn zones_are_found_by_name_or_posix_rule() {
        let hour = |zone: TimeZone| zone.to_datetime(Timestamp::UNIX_EPOCH).hour();
        assert_eq!(named("Asia/Kolkata").map(hour), Some(5));
        assert_eq!(named("EST5EDT,M3.2.0,M11.1.0").map(hour), Some(19));
        assert_eq!(named("UTC").map(hour), Some(0));
        assert!(named("").is_none() && named("Nowhere/At_All").is_none());
        // The zones that are built in, for systems without any.
        assert!(TimeZoneDatabase::bundled().get("Asia/Kolkata").is_ok());
        assert!(named(&local()).is_some() || local().is_empty());
    }
}
