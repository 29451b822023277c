//! The standard error of an agent, which goes to the server's log.

use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// Longer lines are broken.
const LINE_BYTES_MAX: u64 = 4 << 10;
/// More lines are read, but not logged: an agent must not block because it writes too much.
const LINES_PER_SECOND_MAX: u32 = 100;

/// The source of the lines.
pub struct Source {
    pub program: String,
    /// `None` for an agent that was only started for its info.
    pub task: Option<String>,
    pub node: Option<String>,
}

/// Logs all lines, and returns the last one, which usually explains a failure.
pub async fn log(stderr: impl AsyncRead + Unpin, source: Source) -> String {
    let mut reader = BufReader::new(stderr);
    let mut line = Vec::new();
    let mut last = String::new();
    let mut limit = Limit { second: Instant::now(), written: 0, suppressed: 0 };
    while let Ok(1..) = (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
        let text = String::from_utf8_lossy(&line).trim_end().to_owned();
        line.clear();
        if text.is_empty() {
            continue;
        }
        if limit.allows() {
            source.write(&text);
        }
        last = text;
    }

    limit.report_suppressed();
    last
}

impl Source {
    /// Writes a line as Kapacitor does.
    fn write(&self, text: &str) {
        let Source { program, task, node } = self;
        tracing::info!(service = "kapacitor", task_master = "main", task, node, text, program, "UDF log");
    }
}

struct Limit {
    /// Start of the present second.
    second: Instant,
    written: u32,
    suppressed: u64,
}

impl Limit {
    fn allows(&mut self) -> bool {
        if self.second.elapsed() >= Duration::from_secs(1) {
            self.report_suppressed();
            *self = Limit { second: Instant::now(), written: 0, suppressed: 0 };
        }

        let allowed = self.written < LINES_PER_SECOND_MAX;
        if allowed {
            self.written += 1;
        } else {
            self.suppressed += 1;
        }
        allowed
    }

    fn report_suppressed(&self) {
        if self.suppressed > 0 {
            tracing::warn!(lines = self.suppressed, "log lines of an agent suppressed: too many per second");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::sync::{Arc, Mutex};

    #[derive(Clone, Default)]
    struct LogBuffer(Arc<Mutex<Vec<u8>>>);

    impl Write for LogBuffer {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().expect("no thread has panicked").write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn an_agent_cannot_flood_the_log() {
        let written = LogBuffer::default();
        let sink = written.clone();
        let subscriber =
            tracing_subscriber::fmt().with_ansi(false).with_writer(move || sink.clone()).finish();
        let _guard = tracing::subscriber::set_default(subscriber);
        let started = Instant::now();
        let stderr = ["x".repeat(1 << 20), "\n\n".into(), "short\n".repeat(1000), "last".into()].concat();
        let source = Source { program: "agent".into(), task: Some("t".into()), node: None };
        assert_eq!(log(stderr.as_bytes(), source).await, "last");

        let text =
            String::from_utf8(written.0.lock().expect("no thread has panicked").clone()).expect("UTF-8");
        let (lines, notes): (Vec<_>, Vec<_>) = text.lines().partition(|line| line.contains("UDF log"));
        let seconds = started.elapsed().as_secs() as usize + 1;
        assert!((1..=seconds * LINES_PER_SECOND_MAX as usize).contains(&lines.len()), "{}", lines.len());
        assert!(
            lines
                .iter()
                .all(|line| line.len() < LINE_BYTES_MAX as usize + 200 && line.contains("task=\"t\""))
        );
        let suppressed = notes.iter().filter_map(|note| note.rsplit_once("lines=")?.1.parse::<usize>().ok());
        assert_eq!(lines.len() + suppressed.sum::<usize>(), (1 << 20) / LINE_BYTES_MAX as usize + 1001);
    }
}
