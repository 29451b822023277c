//! GET /metrics: the metrics of a member in Prometheus' text format.

mod cluster;
mod influxdb;
mod text;

use self::text::{Kind, Text};
use crate::call::Call;
use crate::clients::Clients;
use crate::reply::{Content, Reply};
use engine::inputs::InputView;
use engine::{Engine, TaskView};
use http::StatusCode;
use limits::process::Process;
use limits::{MemoryPlan, Share};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

pub async fn show(call: Call) -> Reply {
    let engine = &call.server.engine;
    let mut text = Text::default();
    text.family("farad_build_info", Kind::Gauge, "Always 1; the label has the version of the server.");
    text.sample(&[("version", &call.server.settings.version)], 1.0);
    process(&mut text);
    memory_plan(&mut text, &engine.options().memory);
    whole(&mut text, engine);
    log(&mut text, engine);
    clients(&mut text, &call.server.clients);
    ingress(&mut text, engine);
    inputs(&mut text, &call.server.listeners.inputs());
    tasks(&mut text, &engine.local_task_views());
    deliveries(&mut text, engine);
    influxdb::write(&mut text, engine, &call.server.listeners.udp_ports());
    cluster::write(&mut text, &engine.local_status());
    Reply::new(StatusCode::OK, Content::Metrics, text.finish())
}

fn process(text: &mut Text) {
    let process = Process::read();
    let families = [
        ("process_cpu_seconds_total", Kind::Counter, "User and system CPU time.", process.cpu_seconds),
        ("process_resident_memory_bytes", Kind::Gauge, "Resident memory.", process.resident_bytes.map(float)),
        ("process_virtual_memory_bytes", Kind::Gauge, "Virtual memory.", process.virtual_bytes.map(float)),
        ("process_threads", Kind::Gauge, "Number of threads.", process.threads.map(float)),
        ("process_open_fds", Kind::Gauge, "Open file descriptors.", process.open_files.map(float)),
    ];

    for (name, kind, help, value) in families {
        if let Some(value) = value {
            text.single(name, kind, help, value);
        }
    }
}

fn memory_plan(text: &mut Text, plan: &MemoryPlan) {
    text.single("farad_memory_bytes", Kind::Gauge, "Memory that the server may use.", float(plan.total()));
    text.family("farad_memory_share_reserved_bytes", Kind::Gauge, "Memory that is reserved for a share.");
    for (share, name) in Share::ALL.iter() {
        text.sample(&[("share", name)], float(plan.reserved(*share)));
    }

    text.family(
        "farad_memory_share_max_bytes",
        Kind::Gauge,
        "Size to which a share may grow while memory is free.",
    );

    for (share, name) in Share::ALL.iter() {
        text.sample(&[("share", name)], float(plan.max(*share)));
    }
}

fn whole(text: &mut Text, engine: &Engine) {
    let stats = engine.stats();
    let (tasks, enabled) = engine.task_counts();
    let series: u64 = stats.series.iter().map(|series| u64::from(*series)).sum();
    text.single("farad_uptime_seconds", Kind::Gauge, "Time since the server started.", seconds(stats.uptime));
    text.single("farad_tasks", Kind::Gauge, "Number of defined tasks.", float(tasks as u64));
    text.single("farad_tasks_enabled", Kind::Gauge, "Number of enabled tasks.", float(enabled as u64));

    text.family(
        "farad_queue_bytes",
        Kind::Gauge,
        "Size of each queue between a write and the alert handlers.",
    );

    let engine::QueuedBytes { points, events, deliveries, loopback } = stats.waiting;
    for (what, bytes) in
        [("points", points), ("events", events), ("deliveries", deliveries), ("loopback", loopback)]
    {
        text.sample(&[("what", what)], float(bytes as u64));
    }

    let help = "Size of queued points and events at which writers get backpressure.";
    text.single("farad_queue_bytes_max", Kind::Gauge, help, float(stats.queue_bytes_max as u64));
    let help = "Writes rejected because the tasks did not keep up.";
    text.single("farad_writes_refused_total", Kind::Counter, help, float(stats.writes_refused));

    let help = "Log entries skipped because they could not be processed.";
    text.single("farad_log_entries_skipped_total", Kind::Counter, help, float(stats.entries_skipped));
    let help = "Failed attempts to write the control state.";
    text.single("farad_control_failures_total", Kind::Counter, help, float(stats.control_failures));
    text.single("farad_series", Kind::Gauge, "Series that tasks read.", float(series));
    text.single("farad_groups", Kind::Gauge, "Groups that tasks keep state for.", float(stats.groups));

    let help = "Groups evicted because they were idle.";
    text.single("farad_groups_expired_total", Kind::Counter, help, float(stats.groups_expired));
    text.family("farad_shard_log_next_index", Kind::Gauge, "Next index of the shard's log.");
    for (shard, index) in stats.next_index.iter().enumerate() {
        text.sample(&[("shard", &shard.to_string())], float(*index));
    }
}

fn log(text: &mut Text, engine: &Engine) {
    let log = engine.stats().log;
    let families = [
        ("farad_log_appends_total", Kind::Counter, "Appends to the write-ahead log.", float(log.appends)),
        ("farad_log_records_total", Kind::Counter, "Records appended to the log.", float(log.records)),
        ("farad_log_bytes_total", Kind::Counter, "Bytes appended to the log.", float(log.bytes)),
        ("farad_log_writes_total", Kind::Counter, "Writes to the log's files.", float(log.writes)),
        (
            "farad_log_disk_full_total",
            Kind::Counter,
            "Appends rejected because the disk was full.",
            float(log.disk_full),
        ),
        ("farad_log_segments", Kind::Gauge, "Log segments on disk.", float(log.segments)),
        ("farad_log_segment_bytes", Kind::Gauge, "Size of the log segments.", float(log.segment_bytes)),
        ("farad_log_syncs_total", Kind::Counter, "Fsyncs of the log.", float(log.syncs)),
        (
            "farad_log_sync_seconds_total",
            Kind::Counter,
            "Total duration of the fsyncs.",
            seconds(log.sync_time),
        ),
        (
            "farad_log_sync_seconds_max",
            Kind::Gauge,
            "Duration of the longest fsync.",
            seconds(log.sync_time_max),
        ),
        ("farad_log_pending_bytes", Kind::Gauge, "Log bytes not yet fsynced.", float(log.pending_bytes)),
    ];

    for (name, kind, help, value) in families {
        text.single(name, kind, help, value);
    }
}

fn clients(text: &mut Text, clients: &Clients) {
    let help = "Connections and requests rejected by rate limits, or for lack of memory for request headers.";
    text.family("farad_http_refused_total", Kind::Counter, help);
    for (what, refused) in [
        ("connections", &clients.connections_refused),
        ("requests", &clients.requests_refused),
        ("heads", &clients.headers_refused),
    ] {
        text.sample(&[("what", what)], float(refused.load(Relaxed)));
    }
}

fn ingress(text: &mut Text, engine: &Engine) {
    text.family("farad_ingress_points_total", Kind::Counter, "Points accepted.");
    for ingress in engine.local_ingress() {
        let labels = [
            ("database", &*ingress.db),
            ("retention_policy", &*ingress.rp),
            ("measurement", &*ingress.measurement),
        ];
        text.sample(&labels, float(ingress.points));
    }

    let help = "Points that were accepted but reach no task, by reason.";
    text.family("farad_points_unread_total", Kind::Counter, help);
    for (db, reason, points) in engine.stats().unread {
        text.sample(&[("database", &db), ("reason", &reason.to_string())], float(points));
    }
}

fn inputs(text: &mut Text, inputs: &[InputView]) {
    text.family(
        "farad_input_points_total",
        Kind::Counter,
        "Points from inputs other than line protocol over HTTP.",
    );

    for input in inputs {
        text.sample(&input_labels(input), float(input.points));
    }

    let help = "Datagrams, lines, values and scrapes that an input dropped, by reason.";
    text.family("farad_input_lost_total", Kind::Counter, help);
    for input in inputs {
        for (reason, count) in input.lost {
            let [kind, protocol, address] = input_labels(input);
            text.sample(&[kind, protocol, address, ("reason", reason)], float(count));
        }
    }
}

fn input_labels(input: &InputView) -> [(&str, &str); 3] {
    [("input", input.kind), ("protocol", input.protocol), ("address", &input.address)]
}

fn tasks(text: &mut Text, views: &[TaskView]) {
    text.family("farad_task_executing", Kind::Gauge, "1 if the task is running.");
    for view in views {
        text.sample(&[("task", &view.task.id)], f64::from(u8::from(view.executing())));
    }

    // The samples of a family must be contiguous, so the tasks are visited once per metric.
    type Getter = fn(&pipeline::stats::NodeStats) -> f64;

    let families: [(&str, Kind, &str, Getter); 5] = [
        ("farad_node_collected_total", Kind::Counter, "Points or batches that the node received.", |stats| {
            float(stats.collected.get())
        }),
        ("farad_node_emitted_total", Kind::Counter, "Points or batches that the node emitted.", |stats| {
            float(stats.emitted.get())
        }),
        ("farad_node_errors_total", Kind::Counter, "Points that caused an error in the node.", |stats| {
            float(stats.errors.load(Relaxed))
        }),
        ("farad_node_groups", Kind::Gauge, "Groups in the node.", |stats| float(stats.working_cardinality())),
        ("farad_node_exec_seconds", Kind::Gauge, "Mean processing time per point or batch.", |stats| {
            float(stats.avg_exec_ns()) / 1e9
        }),
    ];

    for (name, kind, help, value_of) in families {
        text.family(name, kind, help);
        for task in views.iter().filter_map(|view| view.running.as_ref()) {
            for (number, node) in task.names.iter().enumerate() {
                text.sample(&[("task", &task.id), ("node", node)], value_of(task.stats(number)));
            }
        }
    }

    let help = "Points that caused an error in the node, by reason.";
    text.family("farad_node_error_reasons_total", Kind::Counter, help);
    for view in views {
        for (node, reasons) in view.reasons() {
            for reason in reasons {
                let labels = [("task", &*view.task.id), ("node", &node), ("reason", &reason.what)];
                text.sample(&labels, float(reason.points));
            }
        }
    }

    text.family(
        "farad_node_statistics_total",
        Kind::Counter,
        "Counters specific to a type of node, such as alerts_triggered.",
    );

    for task in views.iter().filter_map(|view| view.running.as_ref()) {
        for (number, node) in task.graph.nodes.iter().enumerate() {
            for (counter, value) in node.kind.counters.iter().zip(&task.stats(number).counters) {
                let labels = [("task", &*task.id), ("node", &*task.names[number]), ("counter", counter)];
                text.sample(&labels, float(value.load(Relaxed)));
            }
        }
    }
}

fn deliveries(text: &mut Text, engine: &Engine) {
    let lanes = engine.stats().lanes;
    type Getter = fn(&handler::LaneStats) -> f64;

    let families: [(&str, Kind, &str, Getter); 9] = [
        ("farad_deliveries_delivered_total", Kind::Counter, "Notifications delivered.", |lane| {
            float(lane.delivered)
        }),
        (
            "farad_deliveries_fallback_total",
            Kind::Counter,
            "Notifications sent in minimal form because their content was refused.",
            |lane| float(lane.fallbacks),
        ),
        ("farad_deliveries_failed_total", Kind::Counter, "Failed delivery attempts.", |lane| {
            float(lane.failed)
        }),
        ("farad_deliveries_retried_total", Kind::Counter, "Delivery retries.", |lane| float(lane.retried)),
        ("farad_deliveries_dropped_total", Kind::Counter, "Notifications dropped.", |lane| {
            float(lane.dropped)
        }),
        ("farad_deliveries_queued", Kind::Gauge, "Notifications queued.", |lane| float(lane.queued as u64)),
        ("farad_deliveries_queued_bytes", Kind::Gauge, "Size of the queued notifications.", |lane| {
            float(lane.queued_bytes)
        }),
        ("farad_deliveries_in_flight", Kind::Gauge, "Delivery attempts in progress.", |lane| {
            float(lane.in_flight as u64)
        }),
        ("farad_deliveries_oldest_seconds", Kind::Gauge, "Age of the oldest queued notification.", |lane| {
            lane.oldest.map_or(0.0, seconds)
        }),
    ];

    for (name, kind, help, value_of) in families {
        text.family(name, kind, help);
        for lane in &lanes {
            text.sample(
                &[("topic", &lane.topic), ("handler", &lane.handler), ("kind", &lane.kind)],
                value_of(lane),
            );
        }
    }
}

fn float(value: u64) -> f64 {
    value as f64
}

fn seconds(duration: Duration) -> f64 {
    duration.as_secs_f64()
}
