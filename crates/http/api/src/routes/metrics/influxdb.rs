//! The families about each InfluxDB of the configuration.

use super::float;
use super::text::{Kind, Text};
use engine::Engine;
use engine::status::InfluxView;

type Getter = fn(&InfluxView) -> f64;

const FAMILIES: [(&str, Kind, &str, Getter); 8] = [
    ("farad_influxdb_up", Kind::Gauge, "1 if InfluxDB responded to the last request.", |view| {
        f64::from(u8::from(view.answers == Some(true)))
    }),
    ("farad_influxdb_points_waiting", Kind::Gauge, "Points queued on disk for InfluxDB.", |view| {
        float(view.points_waiting)
    }),
    ("farad_influxdb_bytes_waiting", Kind::Gauge, "Compressed size of the queued points.", |view| {
        float(view.bytes_waiting)
    }),
    ("farad_influxdb_waiting_seconds", Kind::Gauge, "Age of the oldest pending write.", |view| {
        float(view.waiting_seconds)
    }),
    ("farad_influxdb_points_written_total", Kind::Counter, "Points that tasks wrote to InfluxDB.", |view| {
        float(view.points_written)
    }),
    (
        "farad_influxdb_points_dropped_total",
        Kind::Counter,
        "Points dropped because InfluxDB rejected them or the queue was full.",
        |view| float(view.points_dropped),
    ),
    ("farad_influxdb_queries_failed_total", Kind::Counter, "Failed queries of tasks.", |view| {
        float(view.queries_failed)
    }),
    ("farad_influxdb_subscriptions", Kind::Gauge, "Subscriptions that this member keeps.", |view| {
        float(view.subscriptions)
    }),
];

pub fn write(text: &mut Text, engine: &Engine, ports: &[listeners::PortView]) {
    let views = engine.influx_views();
    for (name, kind, help, value_of) in FAMILIES {
        text.family(name, kind, help);
        for view in &views {
            text.sample(&[("influxdb", &view.name)], value_of(view));
        }
    }

    text.family("farad_udp_points_total", Kind::Counter, "Points received from UDP subscriptions.");
    for port in ports {
        let labels = [
            ("influxdb", &*port.influxdb),
            ("database", &port.database),
            ("retention_policy", &port.retention_policy),
        ];
        text.sample(&labels, float(port.points));
    }

    text.family(
        "farad_udp_datagrams_lost_total",
        Kind::Counter,
        "Datagrams of UDP subscriptions that were dropped, by reason.",
    );

    for port in ports {
        for (reason, datagrams) in port.lost {
            let labels = [
                ("influxdb", &*port.influxdb),
                ("database", &port.database),
                ("retention_policy", &port.retention_policy),
                ("reason", reason),
            ];
            text.sample(&labels, float(datagrams));
        }
    }
}
