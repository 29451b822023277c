//! Authentication on a member that was down while users were deleted.

use catalog::User;
use test_engine::{Member, cluster, formed, until};
use test_support::until_async;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_member_learns_of_deleted_users_before_it_accepts_logins() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let addresses = cluster::three();
    let open = |number: usize| {
        let addresses = &addresses;
        Member::open_with(dirs[number - 1].path(), move |options| {
            cluster::clustered(options, number, addresses);
        })
    };
    let let_in = async |member: &Member| {
        until_async("the users to be known", async || member.engine.know_users().await).await;
    };
    let mut members: Vec<Member> = futures::future::join_all((1..=3).map(open)).await;
    formed(&members).await;
    for name in ["ann", "bob"] {
        let user = User { name: name.into(), hash: String::new(), admin: false, permissions: [].into() };
        members[0].engine.create_user(user).await.expect("it is taken");
    }
    let third = members.pop().expect("three");
    until("the third member to know them", || third.engine.catalog().user("bob").is_some()).await;
    third.crash().await;
    members[0].engine.delete_user("ann").await.expect("it is taken");
    let third = open(3).await;
    let_in(&third).await;
    assert!(third.engine.catalog().user("ann").is_none());

    // Without quorum, it falls back to its local catalog after a while.
    third.crash().await;
    for member in members {
        member.crash().await;
    }
    let third = open(3).await;
    let error = third.engine.know_users().await.expect_err("there is no quorum");
    assert!(error.to_string().contains("just started"), "{error}");
    let_in(&third).await;
    assert!(third.engine.catalog().user("bob").is_some());
}
