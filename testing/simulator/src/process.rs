//! Runs a simulation in a child process, which is the test binary limited to the calling test.

use crate::scheduler;
use std::io::Write;
use std::process::Command;
use std::time::{Duration, Instant};

const SEED_VARIABLE: &str = "FARAD_SIMULATOR_SEED";
const INPUT_VARIABLE: &str = "FARAD_SIMULATOR_INPUT";

/// Starts the child's last line, which has its trace and its virtual time.
const SUMMARY: &str = "simulator: ";

/// Real seconds after which a child is killed: one of its threads never blocks.
const REAL_SECONDS_MAX: u32 = 600;

/// A test whose body runs in simulations.
pub struct Test {
    name: String,
}

#[derive(Debug)]
pub struct Outcome {
    pub has_passed: bool,
    /// All that the body has printed, including a panic.
    pub output: String,
    /// A hash of the schedule. Equal in all runs of one seed.
    pub trace: u64,
    pub virtual_time: Duration,
    pub real_time: Duration,
}

impl Test {
    /// Call this first in a test function, with a closure that is written there. In the parent it returns. In a child it runs
    /// `body` with the seed and the input, and exits. The body fails by panicking.
    pub fn new<F: FnOnce(u64, String) + Send + 'static>(body: F) -> Test {
        Test::of::<F>(body)
    }

    /// Like [`Self::new`], for a wrapper whose own argument `F` is the closure that is written in the test function.
    pub fn of<F>(body: impl FnOnce(u64, String) + Send + 'static) -> Test {
        if let Ok(seed) = std::env::var(SEED_VARIABLE) {
            simulate(seed.parse().expect("a seed"), body);
        }
        // The type of a closure is `crate::module::function::{{closure}}`.
        let path = std::any::type_name::<F>().split("::").skip(1);
        Test { name: path.take_while(|part| !part.starts_with('{')).collect::<Vec<_>>().join("::") }
    }

    pub fn run(&self, seed: u64, input: &str) -> Outcome {
        let directory =
            tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("a directory");
        let input_file = directory.path().join("input");
        std::fs::write(&input_file, input).expect("the input is written");

        let mut child = Command::new(std::env::current_exe().expect("the test binary"));
        child.args(["--exact", &self.name, "--nocapture", "--include-ignored"]);
        child
            .env(SEED_VARIABLE, seed.to_string())
            .env(INPUT_VARIABLE, input_file)
            .env("TMPDIR", directory.path());

        // Each HTTP client would otherwise parse the machine's certificate authorities.
        child.env("SSL_CERT_FILE", "/dev/null").env_remove("SSL_CERT_DIR");
        let begun = Instant::now();
        let ended = child.output().expect("the test binary starts");
        let mut output = String::from_utf8_lossy_owned(ended.stderr);
        let summary = output.rfind(SUMMARY).map(|start| output.split_off(start));
        let numbers =
            summary.iter().flat_map(|line| line.split_whitespace().filter_map(|word| word.parse().ok()));

        let (trace, millis) = match numbers.collect::<Vec<u64>>()[..] {
            [trace, millis] => (trace, millis),
            _ => {
                output += &format!("the simulation {} did not finish ({})", self.name, ended.status);
                (0, 0)
            }
        };

        let has_passed = ended.status.success() && summary.is_some();
        let virtual_time = Duration::from_millis(millis);
        Outcome { has_passed, output, trace, virtual_time, real_time: begun.elapsed() }
    }
}

fn simulate(seed: u64, body: impl FnOnce(u64, String) + Send + 'static) -> ! {
    let input = std::fs::read_to_string(std::env::var(INPUT_VARIABLE).expect("an input")).expect("the input");
    // SAFETY: the set is a valid local. On one core, switches are cheap and all machines report the same parallelism.
    unsafe {
        let mut cores = std::mem::zeroed();
        libc::CPU_SET(libc::sched_getcpu() as usize, &mut cores);
        libc::sched_setaffinity(0, size_of_val(&cores), &raw const cores);
        libc::alarm(REAL_SECONDS_MAX);
    }

    scheduler::start(seed);
    // On a new thread, because this one has already drawn the keys of its hash tables.
    let has_passed = std::thread::Builder::new()
        .stack_size(8 << 20)
        .spawn(move || body(seed, input))
        .expect("a thread")
        .join()
        .is_ok();

    let (trace, now) = scheduler::with(|scheduler| (scheduler.trace(), scheduler.now)).expect("a simulation");
    writeln!(std::io::stderr(), "{SUMMARY}{trace} {}", now.as_millis()).expect("the parent reads");

    // SAFETY: it does not return. Destructors of C++ must not run beside RocksDB's threads.
    unsafe { libc::_exit(i32::from(!has_passed)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{in_group, pause_group};
    use std::sync::Arc;
    use std::thread;

    #[test]
    fn a_seed_fixes_the_order_of_threads_and_the_random_numbers() {
        let test = Test::new(|_, _| {
            let order = Arc::new(parking_lot::Mutex::new(String::new()));
            let write = |letter| {
                let order = order.clone();
                thread::spawn(move || {
                    for _ in 0..20 {
                        let mut order = order.lock();
                        thread::yield_now();
                        order.push(letter);
                    }
                })
            };

            for thread in ['a', 'b', 'c'].map(write) {
                thread.join().unwrap();
            }

            let random = std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 1);
            writeln!(std::io::stderr(), "{} {random}", order.lock()).unwrap();
        });
        let [first, again, other] = [1, 1, 2].map(|seed| test.run(seed, ""));
        assert!(first.has_passed, "{}", first.output);
        assert_eq!((first.trace, &first.output), (again.trace, &again.output));
        assert!(first.trace != other.trace && first.output != other.output);
    }

    #[test]
    fn timers_sockets_and_pauses_take_only_virtual_time() {
        let test = Test::new(|_, _| {
            let runtime = in_group(1, || tokio::runtime::Runtime::new().unwrap());
            let server = test_support::http::Server::start(|_| test_support::http::Response::status(204));
            let address = server.address();
            let begun = Instant::now();
            pause_group(1, Duration::from_hours(1));

            let response = runtime.spawn(async move {
                use tokio::io::{AsyncReadExt, AsyncWriteExt};
                tokio::time::sleep(Duration::from_hours(1)).await;
                let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
                stream.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
                stream.read_u32().await.unwrap().to_be_bytes()
            });
            assert_eq!(&runtime.block_on(response).unwrap(), b"HTTP");
            assert_eq!(begun.elapsed().as_secs(), 7200);
        });
        let outcome = test.run(1, "");
        assert!(outcome.has_passed && outcome.virtual_time.as_secs() == 7200, "{outcome:?}");
    }

    #[test]
    fn a_panic_and_a_deadlock_fail() {
        let test = Test::new(|_, input| match &*input {
            "deadlock" => thread::park(),
            _ => panic!("on purpose"),
        });
        for (input, text) in [("deadlock", "deadlock: all threads wait"), ("panic", "on purpose")] {
            let outcome = test.run(1, input);
            assert!(!outcome.has_passed && outcome.output.contains(text), "{outcome:?}");
        }
    }
}
