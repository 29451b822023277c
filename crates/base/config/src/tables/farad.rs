//! Sections that Kapacitor does not have: the engine's durability and limits, the cluster.

use std::time::Duration;

use super::{days, minutes, seconds};
use crate::scalars::choice;
use crate::setting::tables;
use crate::size::Size;

choice! {
    /// What a member does without quorum.
    WithoutMajority, "\"alone\" or \"stop\"" {
        /// Continues in isolation, and notifies based on the points that it receives itself.
        Alone "alone",
        /// Rejects writes and sends no notifications until quorum returns.
        Stop "stop",
    }
}

tables! {
    /// Durability, queues and memory limits.
    Farad {
        /// Minimum interval between checkpoints of changed task state; a restart replays the log after the last one.
        /// While that log is short and has no side effects, up to five minutes pass.
        checkpoint_interval "checkpoint-interval": Duration = seconds(10), own, filled;
        /// Maximum size of a request body after decompression; larger ones get 413. 0 means no limit.
        max_body_bytes "max-body-bytes": Size = Size(1 << 30), own;
        /// Accept the valid lines of a write that also has invalid ones, as InfluxDB does. The response is still 400, and names
        /// the invalid lines. If false, the whole write is rejected, as in Kapacitor.
        partial_writes "partial-writes": bool = true, own;
        /// Maximum size of queued points, alert events and httpPost requests. A full queue applies backpressure to writers.
        queue_bytes_max "queue-bytes-max": Size = Size(16 << 20), own, filled;
        /// How long tasks keep a group after its last point; 0s means forever, as in Kapacitor. A script can
        /// override it with from().groupTTL(1h).
        group_ttl "group-ttl": Duration = seconds(0), own;
        /// Server memory usage above which the longest-idle groups are evicted, which is logged; 0 means no
        /// limit.
        group_memory_max "group-memory-max": Size = Size(0), own;
        /// Memory that a task may use before it is stopped with an error, divided equally among the shards. 0
        /// derives it from the memory of the machine or container.
        task_memory_max "task-memory-max": Size = Size(0), own;
        /// Memory for series names. Unused ones are freed; if groups need them all, points of new series are
        /// refused. 0 derives it from the memory of the machine or container.
        series_memory_max "series-memory-max": Size = Size(0), own;
        /// Points that are further ahead of the server's clock reach no task, because they would stall
        /// windows and joins; 0s means no limit.
        future_limit "future-limit": Duration = days(30), own;
        /// Time after which an alert whose task, alert node or group was removed by an edit is resolved, in
        /// addition to its rule's window and pending period; 0s means never. Prometheus rules ignore it.
        orphan_grace "orphan-grace": Duration = minutes(5), own;
        /// Longest time for which a small write waits to be committed together with others, which saves CPU.
        /// Writes wait only while many independent clients write; 0s means never.
        commit_window "commit-window": Duration = Duration::from_millis(60), own;
        /// How long a write may wait for queue capacity, and in a cluster for its commit, before it gets 503.
        write_timeout "write-timeout": Duration = seconds(30), own, filled;
        /// Size of the write-ahead log that triggers an immediate checkpoint, so that the log can be
        /// truncated; 0 means no limit.
        log_bytes_max "log-bytes-max": Size = Size(4 << 30), own;
        /// How long a problem, or its end, must last before the built-in topic farad reports it. That topic is
        /// used only if it has a handler.
        self_alert_delay "self-alert-delay": Duration = minutes(1), own, filled;
        /// URL of an external dead man's switch, requested with GET while this server accepts writes. If empty,
        /// no heartbeat is sent.
        heartbeat_url "heartbeat-url": String = "", own, redacted;
        /// Interval between requests to heartbeat-url.
        heartbeat_interval "heartbeat-interval": Duration = minutes(1), own, filled;
        /// Begins a trial in a cluster that has no tasks or receivers yet: it sends no notifications and causes no side
        /// effects until kapacitorctl trial end. Has no effect on a live cluster.
        trial "trial": bool = false, own;
        /// URL at which people reach Farad, such as https://farad.example.com or https://example.com/farad. If set,
        /// notifications link to the page of their alert.
        external_url "external-url": String = "", own;
        /// Handlers whose notifications carry a chart of the alert: any of discord, ntfy, pushover, smtp, telegram
        /// and webex. Also applies to the receivers of the routing tree.
        chart_handlers "chart-handlers": Vec<String> = Vec::new(), own, commas;
        /// How long a notification waits for its chart before it is sent without; at most 20s.
        chart_timeout "chart-timeout": Duration = Duration::from_millis(500), own, filled;
        /// Exceptions to the protection of this host. While authentication is off, any client may define what uses a
        /// program or directory (an absolute path) in this list, and the clients in a listed network (CIDR) count as
        /// local. A listed link-local network may be reached by scripts and handlers.
        allow "allow": Vec<String> = Vec::new(), own, commas;
        retired {
            "sync" => "every write is flushed before its response";
            "sync-interval" => "every write is flushed before its response";
        }
    }

    /// Clustering for high availability. Unless enabled is true, only shards and locality-tag apply. Use the same
    /// values on all members, except for the addresses and roles.
    Cluster {
        /// Runs this server as a member of a cluster, and opens the gossip and RPC ports.
        enabled "enabled": bool = false, own;
        /// Address to listen on for gossip (UDP).
        bind_address "bind-address": String = ":9090", own, filled;
        /// Address at which other members reach this port. If empty, the host of bind-address (or hostname,
        /// if that has none) with its port.
        advertise_address "advertise-address": String = "", own;
        /// Seed members to contact first, as host:port; one DNS name may resolve to several.
        peers "peers": Vec<String> = Vec::new(), own, commas;
        /// Number of members (0 to 99) that must see each other before a new cluster is bootstrapped, and at least
        /// a majority of those in peers. 1 means this member and all in peers. With 0, a member only joins an
        /// existing cluster.
        bootstrap_expect "bootstrap-expect": i64 = 1, own;
        /// Secret that authenticates members and encrypts their traffic. Required: 32 or more random characters,
        /// such as the output of kapacitorctl secret.
        shared_secret "shared-secret": String = "", own, redacted;
        /// Number of shards (1 to 1024), fixed when the data directory is created or restored. 0 keeps the
        /// existing number; a new directory then gets that of the cluster that it joins. A new cluster gets
        /// bootstrap-expect shards (at least 3, and 6 if that is 1), and a single server twice its cores (4 to 16).
        shards "shards": i64 = 0, own;
        /// The tag that identifies an agent. Tasks that group by it keep the series with one value in one shard,
        /// which makes small writes cheaper. "auto" is "host" in a new cluster, and none ("") on a single server;
        /// an existing cluster keeps its default. Applies to tasks that are enabled afterwards.
        locality_tag "locality-tag": String = "auto", own;
        /// Replicas of each shard (1 to 9), or all members if there are fewer. The value of the bootstrapping
        /// member applies permanently. Below 5, a five-member cluster survives the loss of two only if no
        /// shard had most of its replicas on them.
        replication_factor "replication-factor": i64 = 5, own, filled;
        /// How long a member may be down before its replicas and its vote move to other members.
        replace_after "replace-after": Duration = minutes(5), own, filled;
        /// What a member does without quorum: "alone" continues to evaluate the points that it receives and
        /// to notify; "stop" rejects writes until quorum returns.
        without_majority "without-majority": WithoutMajority = WithoutMajority::Alone, own;
        /// Time without quorum before a member continues in isolation.
        alone_after "alone-after": Duration = seconds(10), own, filled;
        /// Maximum size of the points that an isolated member keeps for backfill; never more than half of its
        /// free disk space.
        alone_bytes_max "alone-bytes-max": Size = Size(10 << 30), own, filled;
        /// Roles of this member. A "witness" only votes and stores logs; other roles are only displayed.
        roles "roles": Vec<String> = Vec::new(), own, commas;
        retired {
            "gossip-members" => "gossip needs no tuning";
            "gossip-interval" => "gossip needs no tuning";
            "gossip-sync-interval" => "gossip needs no tuning";
        }
    }

    /// RPC between cluster members.
    Rpc {
        /// Address to listen on (TCP).
        bind_address "bind-address": String = ":9091", own, filled;
        /// Address at which other members reach this port. If empty, the host of bind-address (or hostname,
        /// if that has none) with its port.
        advertise_address "advertise-address": String = "", own;
        /// Uses certificates for TLS between members, instead of a key that is derived from the shared secret;
        /// requires ssl-ca, ssl-cert and ssl-key. Changed files are reloaded within 10 seconds, or on SIGHUP.
        tls_enabled "tls-enabled": bool = false, own;
        /// Path of the CA certificates that sign the members' certificates (PEM).
        ssl_ca "ssl-ca": String = "", own;
        /// Path of this member's certificate (PEM).
        ssl_cert "ssl-cert": String = "", own;
        /// Path of this member's private key (PEM).
        ssl_key "ssl-key": String = "", own;
        retired {
            "enable-grpc-logging" => "calls between members are not logged";
        }
    }
}
