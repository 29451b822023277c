//! Checks passwords. Correct ones are cached for a while, because bcrypt is slow on purpose. A client that guesses waits
//! longer after each attempt, even if it keeps changing the user name.

use catalog::User;
use limits::cpu::CpuLimiter;
use limits::fair_queue::network;
use model::Name;
use ring::hmac;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until};
use xxhash_rust::xxh3::xxh3_64;

/// bcrypt ignores any further bytes.
pub const PASSWORD_BYTES_MAX: usize = 72;

/// The wait after the first failed login. It doubles with each further one.
const DELAY: Duration = Duration::from_millis(100);

/// How many times the delay doubles at most.
const DOUBLED_MAX: u32 = 7;

/// Failed logins are forgotten after this time.
const REMEMBERED: Duration = Duration::from_mins(15);

/// The limit on queued checks of one client, once it is throttled.
const WAITING_MAX: usize = 16;

/// Names for which an address may give wrong passwords before it counts as guessing: it may stand for many clients.
const NAMES_MAX: u32 = 10;

/// Addresses and names whose logins are remembered.
const CLIENTS_MAX: usize = 10_000;

/// Checks may use 1/`CPU_PART` of the cores.
const CPU_PART: usize = 4;

pub struct Passwords {
    cost: u32,
    cache_expiration: Duration,
    /// Generated at each start.
    key: hmac::Key,
    /// Tags of verified passwords with their expiry, by user.
    right: parking_lot::Mutex<HashMap<Name, (hmac::Tag, Instant)>>,
    logins: parking_lot::Mutex<HashMap<Client, Arc<Logins>>>,
    /// A hash to compare with when there is no such user, so that the response time does not reveal that.
    nobody: OnceLock<String>,
    /// Separate from the limiter of writes, which would otherwise queue behind guesses.
    cpu: CpuLimiter,
}

/// An address, and the hash of a user name: guessing one user's password does not delay other users at the same address.
/// Without a name, it stands for all users who have not logged in from there before.
type Client = (IpAddr, Option<u64>);

struct Logins {
    /// The number of wrong passwords; for a whole address, the number of names that had one.
    failed: AtomicU32,
    /// The number of failures before throttling begins.
    free: u32,
    /// A login has succeeded.
    is_known: AtomicBool,
    /// The earliest time of the next check. The lock serializes the checks.
    next: Mutex<Instant>,
}

/// Too many checks are already queued.
#[derive(Debug)]
pub struct ThrottleError {
    /// In seconds.
    pub retry_after: u32,
}

impl Passwords {
    pub fn new(cost: u32, cache_expiration: Duration) -> Passwords {
        Passwords {
            cost,
            cache_expiration,
            key: hmac::Key::new(hmac::HMAC_SHA256, &rand::random::<[u8; 32]>()),
            right: Default::default(),
            logins: Default::default(),
            nobody: OnceLock::new(),
            cpu: CpuLimiter::part(CPU_PART),
        }
    }

    /// Hashes a password of at most [`PASSWORD_BYTES_MAX`].
    pub async fn hash(&self, password: &str) -> String {
        self.cpu.acquire().await.run(|| self.hash_now(password))
    }

    fn hash_now(&self, password: &str) -> String {
        bcrypt::hash(password, self.cost).expect("the configuration allows only costs that bcrypt knows")
    }

    /// True if the password is the user's. Waits for earlier checks of the same client.
    pub async fn verify(
        &self,
        user: Option<&User>,
        name: &str,
        password: &str,
        client: IpAddr,
    ) -> Result<bool, ThrottleError> {
        let is_remembered = || user.is_some_and(|user| self.is_remembered(user, password));
        if is_remembered() {
            return Ok(true);
        }

        let address = network(client);
        let logins = self.logins((address, Some(xxh3_64(name.as_bytes()))));
        let mut next = logins.turn().await?;

        // The check before this one may have had the same password.
        if is_remembered() {
            return Ok(true);
        }

        logins.pause(&next).await;
        let strangers = self.logins((address, None));
        let mut next_stranger =
            if logins.is_known.load(Relaxed) { None } else { Some(strangers.turn().await?) };

        if let Some(next) = &next_stranger {
            strangers.pause(next).await;
        }

        let permit = self.cpu.acquire().await;
        if is_remembered() {
            return Ok(true);
        }

        let is_right = permit.run(|| {
            let hash = user.map_or_else(|| self.nobody.get_or_init(|| self.hash_now("")), |user| &user.hash);
            password.len() <= PASSWORD_BYTES_MAX && bcrypt::verify(password, hash).unwrap_or(false)
        });

        let right = if is_right { user } else { None };
        match right {
            Some(user) => {
                let now = Instant::now();
                let tag = self.tag(user, password);
                let mut right = self.right.lock();
                right.retain(|_, (_, until)| now < *until);
                right.insert(user.name.clone(), (tag, now + self.cache_expiration));
                logins.failed.store(0, Relaxed);
                logins.is_known.store(true, Relaxed);
                *next = now;
            }
            None => {
                if logins.fail(&mut next) == 0
                    && let Some(next) = &mut next_stranger
                {
                    strangers.fail(next);
                }
            }
        }
        Ok(right.is_some())
    }

    /// The login state of a client. At the limit, clients without a pending check are evicted.
    fn logins(&self, client: Client) -> Arc<Logins> {
        let mut all = self.logins.lock();
        if all.len() >= CLIENTS_MAX && !all.contains_key(&client) {
            let is_recent = |logins: &Arc<Logins>| {
                logins.next.try_lock().map_or(true, |next| next.elapsed() < REMEMBERED)
            };
            all.retain(|_, logins| is_recent(logins));
            if all.len() >= CLIENTS_MAX {
                all.retain(|_, logins| Arc::strong_count(logins) > 1);
            }
        }

        let free = if client.1.is_none() { NAMES_MAX } else { 0 };
        all.entry(client).or_insert_with(|| Arc::new(Logins::new(free))).clone()
    }

    fn is_remembered(&self, user: &User, password: &str) -> bool {
        let remembered = self.right.lock().get(&user.name).copied();
        let valid = remembered.filter(|(_, until)| Instant::now() < *until);
        valid.is_some_and(|(tag, _)| hmac::verify(&self.key, &text(user, password), tag.as_ref()).is_ok())
    }

    fn tag(&self, user: &User, password: &str) -> hmac::Tag {
        hmac::sign(&self.key, &text(user, password))
    }
}

impl Logins {
    fn new(free: u32) -> Logins {
        let failed = AtomicU32::new(0);
        let is_known = AtomicBool::new(false);
        Logins { failed, free, is_known, next: Mutex::new(Instant::now()) }
    }

    /// Waits for the checks before this one.
    async fn turn(self: &Arc<Logins>) -> Result<MutexGuard<'_, Instant>, ThrottleError> {
        let is_full = || self.failed.load(Relaxed) > self.free && Arc::strong_count(self) > WAITING_MAX;
        let busy = || ThrottleError { retry_after: DELAY.saturating_mul(1 << DOUBLED_MAX).as_secs() as u32 };
        if is_full() {
            return Err(busy());
        }
        let next = self.next.lock().await;
        // Check again: many requests may have queued before the first one failed.
        if is_full() { Err(busy()) } else { Ok(next) }
    }

    async fn pause(&self, next: &Instant) {
        sleep_until(*next).await;
        if next.elapsed() > REMEMBERED {
            self.failed.store(0, Relaxed);
        }
    }

    /// Delays the next check. Returns the number of earlier failures.
    fn fail(&self, next: &mut Instant) -> u32 {
        let failed = self.failed.fetch_add(1, Relaxed);
        let slowed = failed.checked_sub(self.free);
        *next = Instant::now() + slowed.map_or(Duration::ZERO, |times| DELAY * (1 << times.min(DOUBLED_MAX)));
        failed
    }
}

/// The input of a cached tag. It includes the hash, so that changing the password invalidates the cache.
fn text(user: &User, password: &str) -> Vec<u8> {
    [user.hash.as_bytes(), b"\0", password.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(passwords: &Passwords, password: &str) -> User {
        let hash = passwords.hash_now(password);
        User { name: "ann".into(), hash, admin: false, permissions: [].into() }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn guesses_are_slowed_and_others_are_not() {
        let passwords = Passwords::new(4, Duration::from_mins(10));
        let ann = user(&passwords, "right");
        let here = IpAddr::from([10, 0, 0, 1]);
        let there = IpAddr::from([10, 0, 0, 2]);
        let begun = Instant::now();

        for guess in ["", "wrong", "Right"] {
            assert!(!passwords.verify(Some(&ann), "ann", guess, here).await.expect("its turn"));
        }

        // The third guess waited for 100 and 200 ms, the next one will for 400 ms more.
        assert!(begun.elapsed() >= DELAY * 3);

        let turn = async |client| *passwords.logins((client, Some(xxh3_64(b"ann")))).next.lock().await;
        assert!(turn(here).await >= begun + DELAY * 7);
        assert!(turn(there).await <= Instant::now(), "another client does not wait");
        assert!(passwords.verify(Some(&ann), "ann", "right", there).await.expect("its turn"));
        assert!(passwords.verify(Some(&ann), "ann", "right", here).await.expect("its turn"));
        assert!(!passwords.verify(None, "bob", "", here).await.expect("its turn"), "nobody has no password");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn new_names_do_not_help() {
        let passwords = Passwords::new(4, Duration::ZERO);
        let ann = user(&passwords, "right");
        let here = IpAddr::from([10, 0, 0, 1]);
        let there = IpAddr::from([10, 0, 0, 2]);
        assert!(passwords.verify(Some(&ann), "ann", "right", here).await.expect("its turn"));

        for name in 0..NAMES_MAX + 3 {
            assert!(!passwords.verify(None, &name.to_string(), "", here).await.expect("its turn"));
        }

        let next = async |client| *passwords.logins((client, None)).next.lock().await;
        assert!(next(here).await > Instant::now() + DELAY && next(there).await <= Instant::now());

        // A user who has logged in from that address before does not wait.
        let strangers = passwords.logins((here, None));
        let _turn = strangers.next.lock().await;
        assert!(passwords.verify(Some(&ann), "ann", "right", here).await.expect("its turn"));

        let waiting = vec![strangers.clone(); WAITING_MAX];
        assert!(passwords.verify(None, "new", "", here).await.is_err(), "too many wait");
        drop(waiting);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_cached_password_expires_and_ends_with_a_change() {
        let passwords = Passwords::new(4, Duration::from_mins(10));
        let here = IpAddr::from([10, 0, 0, 1]);
        let ann = user(&passwords, "old");
        assert!(passwords.verify(Some(&ann), "ann", "old", here).await.expect("its turn"));
        assert!(passwords.is_remembered(&ann, "old") && !passwords.is_remembered(&ann, "new"));
        assert!(!passwords.is_remembered(&user(&passwords, "new"), "old"));
        let forgetful = Passwords::new(4, Duration::ZERO);
        assert!(forgetful.verify(Some(&ann), "ann", "old", here).await.expect("its turn"));
        assert!(!forgetful.is_remembered(&ann, "old"));
    }

    #[test]
    fn clients_are_bounded() {
        let passwords = Passwords::new(4, Duration::ZERO);
        let here = IpAddr::from([10, 0, 0, 1]);
        let waits = passwords.logins((here, Some(0)));
        for name in 1..=CLIENTS_MAX as u64 {
            passwords.logins((here, Some(name)));
        }
        assert!(passwords.logins.lock().len() <= CLIENTS_MAX);
        assert!(Arc::ptr_eq(&waits, &passwords.logins((here, Some(0)))), "a waiting client is not evicted");
    }

    #[test]
    fn clients_choose_half_of_an_address() {
        for (first, second) in [("2001:db8::1", "2001:db8::ffff:1:2:3"), ("::ffff:10.0.0.1", "10.0.0.1")] {
            let address = |text: &str| network(text.parse().expect("an address"));
            assert_eq!(address(first), address(second));
        }
    }
}
