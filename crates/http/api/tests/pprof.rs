//! Profiles.

use super::fixture::Fixture;
use flate2::read::GzDecoder;
use std::io::Read;

const BASE: &str = "/kapacitor/v1/debug/pprof";

/// One test, because a process makes one profile at a time.
#[tokio::test(flavor = "multi_thread")]
async fn a_profile_names_what_runs() {
    let server = Fixture::start(0).await;
    let path = format!("{BASE}/profile?seconds=1");
    let mut text = String::new();
    // On a busy machine a second of a process may be too short to be seen.
    for _ in 0..20 {
        let (profile, _) = tokio::join!(server.get(&path), tokio::task::spawn_blocking(busy_for_a_second));
        assert_eq!(profile.header("Content-Type"), Some("application/octet-stream"));
        let mut bytes = Vec::new();
        GzDecoder::new(&*profile.body).read_to_end(&mut bytes).expect("gzip");
        text = String::from_utf8_lossy_owned(bytes);
        if text.contains("busy_for_a_second") {
            break;
        }
    }
    assert!(text.contains("busy_for_a_second") && text.contains("nanoseconds"), "{text}");
    assert_eq!(server.get(&format!("{BASE}/profile?seconds=301")).await.status, 400);

    let (first, second) = tokio::join!(server.get(&path), server.get(&path));
    let mut statuses = [first.status, second.status];
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 503]);
}

#[inline(never)]
fn busy_for_a_second() -> u64 {
    let begun = std::time::Instant::now();
    let mut sum = 0_u64;
    while begun.elapsed().as_millis() < 1000 {
        sum = (0..1000).fold(sum, |sum, number| std::hint::black_box(sum ^ number));
    }
    sum
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_text_routes() {
    let server = Fixture::start(0).await;
    assert!(server.get(&format!("{BASE}/")).await.text().contains("profile?seconds=30"));
    assert!(server.get(&format!("{BASE}/cmdline")).await.text().contains("api"));

    let address = known_symbol as *const () as usize;
    let named = server.get(&format!("{BASE}/symbol?{address:#x}+x")).await;
    assert!(named.text().starts_with("num_symbols: 1\n"), "{}", named.text());
    assert!(named.text().contains("known_symbol"), "{}", named.text());

    let trace = server.get(&format!("{BASE}/trace")).await;
    assert_eq!(trace.status, 501);
    assert!(trace.text().contains("debug/pprof/profile records"), "{}", trace.text());

    let heap = server.get(&format!("{BASE}/heap")).await;
    assert_eq!(heap.status, 501);
    assert!(heap.text().contains("report memory usage"), "{}", heap.text());
    assert_eq!(server.get(&format!("{BASE}/nosuch")).await.status, 404);
}

#[inline(never)]
fn known_symbol() -> u32 {
    std::hint::black_box(1)
}
