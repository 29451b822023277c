//! The server below a path of a reverse proxy, which may or may not remove that path.

use crate::support::{Site, until};
use std::io::{Read, Write};
use std::net::TcpStream;

fn exchange(site: &Site, request_line: &str, cookie: &str, form: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", site.port())).expect("it listens");
    let headers = format!(
        "Host: localhost\r\nOrigin: http://localhost\r\nCookie: {cookie}\r\nContent-Length: {}",
        form.len()
    );
    write!(stream, "{request_line} HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n{form}").expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}

fn header<'r>(response: &'r str, name: &str) -> &'r str {
    let mut headers = response.lines().filter_map(|line| line.split_once(": "));
    headers.find(|(other, _)| other.eq_ignore_ascii_case(name)).map_or("", |(_, value)| value)
}

#[test]
fn redirects_cookies_links_and_the_client_stay_below_the_prefix() {
    let site = Site::new();
    site.configure(
        "auth-enabled = true\n[auth]\nadmin-password = 'secret'\nbcrypt-cost = 4\n[farad]\nexternal-url = 'http://localhost/kapacitor/'\n",
    );

    let _server = site.start();
    let script = site.save(
        "t.tick",
        "dbrp \"a\".\"b\"\n// see href=\"/console\"\nstream|from()|alert().crit(lambda: \"v\" > 1)",
    );
    let client = |path: &str, arguments: &[&str]| {
        let url = format!("http://admin:secret@127.0.0.1:{}{path}", site.port());
        site.try_kapacitor(&[&["-url", &url], arguments].concat())
    };
    until("the definition", || client("/kapacitor", &["define", "t", "-tick", &script]).success);

    for path in ["", "/kapacitor/v1", "/no/prefix"] {
        assert!(client(path, &["list", "tasks"]).stdout.contains("\nt "), "{path}");
    }

    for sent in ["", "/kapacitor"] {
        assert_eq!(
            header(&exchange(&site, &format!("GET {sent}/"), "", ""), "location"),
            "/kapacitor/console"
        );

        let refused = exchange(&site, &format!("GET {sent}/console/tasks"), "", "");
        assert_eq!(header(&refused, "location"), "/kapacitor/console/login?back=%2Fconsole%2Ftasks");

        let login = exchange(
            &site,
            &format!("POST {sent}/console/login"),
            "",
            "name=admin&password=secret&back=%2Fconsole%2Ftasks",
        );
        assert_eq!(header(&login, "location"), "/kapacitor/console/tasks", "{login}");

        let (cookie, attributes) = header(&login, "set-cookie").split_once("; ").expect("a cookie");
        assert!(attributes.starts_with("Path=/kapacitor/"), "{attributes}");

        for page in [
            "",
            "/tasks",
            "/tasks/t",
            "/edit",
            "/start",
            "/silences?new=yes",
            "/receivers",
            "/tables",
            "/cluster",
        ] {
            let page = exchange(&site, &format!("GET {sent}/console{page}"), cookie, "");
            assert!(
                page.starts_with("HTTP/1.1 200") && page.contains("href=\"/kapacitor/console/tasks\""),
                "{page}"
            );
            // Forms send these values back to the server, and the others are keys of rows.
            let page = page.replace("value=\"/console", "").replace("data-key=\"/console", "");
            assert!(!page.contains("=\"/console") && !page.contains("&quot;/kapacitor/console"), "{page}");
        }
    }
}
