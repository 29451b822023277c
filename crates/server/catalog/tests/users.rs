//! Users, and the key of subscriptions.

use catalog::{Catalog, Command, Outcome, Permission, Rejection, User, UserPatch};

#[derive(Default)]
struct Member {
    catalog: Catalog,
}

impl Member {
    fn apply(&mut self, command: Command) -> Result<Outcome, Rejection> {
        self.catalog.apply(self.catalog.applied() + 1, &command)
    }
}

fn user(name: &str) -> User {
    User { name: name.into(), hash: "$2b$".into(), admin: false, permissions: [Permission::Api].into() }
}

#[test]
fn a_user_is_created_once_and_changed_in_parts() {
    let mut member = Member::default();
    let create = |name| Command::CreateUser { user: user(name) };
    member.apply(create("ann")).expect("valid");
    assert_eq!(member.apply(create("ann")).err(), Some(Rejection::UserExists));

    let update = |name: &str, patch| Command::UpdateUser { name: name.into(), patch };
    member.apply(update("ann", UserPatch { admin: Some(true), ..UserPatch::default() })).expect("valid");
    member
        .apply(update("ann", UserPatch { permissions: Some([].into()), ..UserPatch::default() }))
        .expect("valid");

    let expected = User { admin: true, permissions: [].into(), ..user("ann") };
    assert_eq!(member.catalog.user("ann").map(|user| (**user).clone()), Some(expected));
    assert_eq!(member.apply(update("bob", UserPatch::default())).err(), Some(Rejection::NoUser));

    for _ in 0..2 {
        member.apply(Command::DeleteUser { name: "ann".into() }).expect("a missing one is no error");
    }
    assert_eq!(member.catalog.users().count(), 0);
}

#[test]
fn the_first_key_counts() {
    let mut member = Member::default();
    for key in [b"one", b"two"] {
        member.apply(Command::SetSubscriptionKey { key: key.to_vec() }).expect("valid");
    }
    assert_eq!(member.catalog.subscription_key(), Some(&b"one"[..]));
}

#[test]
fn ended_sessions_stay_ended_and_are_bounded() {
    let mut member = Member::default();
    let mut end = |user: &str, begun, oldest| {
        let command = Command::EndSession { user: user.into(), begun, oldest };
        member.apply(command).expect("always");
        member.catalog.clone()
    };
    let catalog = end("ann", 10, 0);

    for (user, begun, expected) in
        [("ann", 10, true), ("ann", 9, false), ("ann", 11, false), ("bob", 10, false)]
    {
        assert_eq!(catalog.is_session_ended(user, begun), expected, "{user} {begun}");
    }

    let catalog = (20..1000).map(|begun| end("ann", begun, 0)).last().expect("some");
    assert!((0..1000).all(|begun| catalog.is_session_ended("ann", begun)), "none comes back");
    assert!(!catalog.is_session_ended("ann", 1000));

    let stored = catalog.entries().iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
    assert!(stored < 500, "{stored} bytes");
    assert!(!end("bob", 3000, 2000).is_session_ended("ann", 999), "expired sessions are forgotten");
}
