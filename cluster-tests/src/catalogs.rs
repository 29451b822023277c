//! Compares what the members know: tasks, topics with their events, members and leaders.

use crate::cluster::Cluster;
use crate::failure::Outcome;
use crate::member::Member;
use crate::roles::Roles;
use crate::wait;
use serde_json::Value;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(30);

/// Asks only for the fields of a task that are the same on all members.
const TASKS: &str = "/kapacitor/v1/tasks?fields=id&fields=type&fields=dbrps&fields=script&fields=vars&fields=status&fields=created&fields=modified&fields=last-enabled&fields=error&consistency=linearizable";

/// Characters of a difference that are shown.
const SHOWN: usize = 400;

/// Characters before a difference that are shown.
const BEFORE: usize = 150;

const TOPICS: &str = "/kapacitor/v1/alerts/topics?consistency=linearizable";

/// Waits until the catalogs of all running members are equal. While the feeder changes alerts, they may never be.
pub fn equal(cluster: &Cluster) -> Outcome {
    until_equal(cluster, |member| catalog(member, cluster.is_standalone()))
}

/// Waits until all running members have the same tasks.
pub fn equal_tasks(cluster: &Cluster) -> Outcome {
    until_equal(cluster, |member| Ok(vec![("tasks".to_owned(), member.json(TASKS)?.to_string())]))
}

fn until_equal(
    cluster: &Cluster,
    read: impl Fn(&Member) -> Result<Vec<(String, String)>, String>,
) -> Outcome {
    wait::until("the catalogs of all members to be equal", LIMIT, || {
        let mut first: Option<(String, Vec<(String, String)>)> = None;
        for member in cluster.running_members() {
            let parts = read(member)?;
            match &first {
                None => first = Some((member.name(), parts)),
                Some((other, theirs)) => differ(&member.name(), &parts, other, theirs)?,
            }
        }
        Ok(())
    })
}

/// Everything that must be equal, with a name for each part.
fn catalog(member: &Member, is_standalone: bool) -> Result<Vec<(String, String)>, String> {
    let topics = member.json(TOPICS)?;
    let mut parts = vec![("tasks".to_owned(), member.json(TASKS)?.to_string())];

    // Events that are OK again last as long as the process, as in Kapacitor: a member that was started
    // later does not have them.
    for topic in topics["topics"].as_array().into_iter().flatten() {
        let id = topic["id"].as_str().unwrap_or_default();
        let path = format!("/kapacitor/v1/alerts/topics/{id}/events?min-level=INFO&consistency=linearizable");
        parts.push((format!("events of topic {id}"), member.json(&path)?.to_string()));
    }

    parts.push(("topics".to_owned(), levels(&topics)));
    if !is_standalone {
        let path = "/kapacitor/v1/cluster?consistency=linearizable";
        parts.push(("cluster".to_owned(), agreed_view(&member.json(path)?)?));
    }
    Ok(parts)
}

/// Topics with their levels. What they have collected is counted since the member's start, as in
/// Kapacitor.
fn levels(topics: &Value) -> String {
    let topics = topics["topics"].as_array().into_iter().flatten();
    topics.map(|topic| format!("{} {} ", topic["id"], topic["level"])).collect()
}

/// The part of a member's view of the cluster that all must agree on.
fn agreed_view(status: &Value) -> Result<String, String> {
    let Roles { state, members, control, shards } = Roles::read(status)?;
    let members: Vec<_> = members.iter().map(|member| (&member.name, &member.id, member.voter)).collect();
    Ok(format!("{state} {members:?} {control:?} {shards:?}"))
}

fn differ(
    name: &str,
    ours: &[(String, String)],
    other: &str,
    theirs: &[(String, String)],
) -> Result<(), String> {
    if ours.len() != theirs.len() {
        return Err(format!("{name} has {} topics, {other} {}", ours.len(), theirs.len()));
    }

    match ours.iter().zip(theirs).find(|(mine, theirs)| mine != theirs) {
        None => Ok(()),
        Some(((part, mine), (_, theirs))) => {
            let (mine, theirs) = difference(mine, theirs);
            Err(format!("{part} differ.\n    {name}: {mine}\n    {other}: {theirs}"))
        }
    }
}

/// Cuts two strings to the place where they begin to differ.
fn difference(left: &str, right: &str) -> (String, String) {
    let same = left.chars().zip(right.chars()).take_while(|(left, right)| left == right).count();
    let cut = |text: &str| text.chars().skip(same.saturating_sub(BEFORE)).take(SHOWN).collect();
    (cut(left), cut(right))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_is_shown_where_it_is() {
        let text = |end: &str| format!("{}{end}", "ä".repeat(1000));
        let (left, right) = difference(&text("one"), &text("other"));
        assert_eq!(left.chars().count(), BEFORE + 2, "the o is the same");
        assert!(left.ends_with("äone") && right.ends_with("äother"));
    }
}
