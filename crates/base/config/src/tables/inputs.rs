//! Sections of the inputs other than HTTP: graphite, collectd, OpenTSDB, UDP.

use std::time::Duration;

use super::seconds;
use crate::setting::tables;

tables! {
    /// One Graphite input.
    Graphite {
        /// Enables the listener.
        enabled "enabled": bool = false;
        /// Address to listen on.
        bind_address "bind-address": String = ":2003", filled;
        /// Database that the points are assigned to.
        database "database": String = "graphite", filled;
        /// Retention policy that the points are assigned to.
        retention_policy "retention-policy": String = "";
        /// Transport protocol: tcp or udp.
        protocol "protocol": String = "tcp", filled;
        /// Maximum number of queued UDP datagrams.
        batch_size "batch-size": i64 = 5000, filled;
        /// Ignored: points are written immediately.
        batch_pending "batch-pending": i64 = 10, filled;
        /// Ignored; accepted for compatibility with Kapacitor.
        batch_timeout "batch-timeout": Duration = seconds(1), filled;
        /// Ignored; accepted for compatibility with Kapacitor.
        consistency_level "consistency-level": String = "one", filled;
        /// Templates that map a metric name to measurement, tags and field.
        templates "templates": Vec<String> = Vec::new();
        /// Tags added to every point, as key=value.
        tags "tags": Vec<String> = Vec::new();
        /// Separator between the name parts that a template joins.
        separator "separator": String = ".", filled;
        /// Size of the socket's receive buffer in bytes; 0 uses the system default.
        udp_read_buffer "udp-read-buffer": i64 = 0;
    }

    /// The collectd input.
    Collectd {
        /// Enables the listener.
        enabled "enabled": bool = false;
        /// Address to listen on (UDP).
        bind_address "bind-address": String = ":25826", filled;
        /// Database that the points are assigned to.
        database "database": String = "collectd", filled;
        /// Retention policy that the points are assigned to.
        retention_policy "retention-policy": String = "";
        /// Maximum number of queued UDP datagrams.
        batch_size "batch-size": i64 = 5000, filled;
        /// Ignored: points are written immediately.
        batch_pending "batch-pending": i64 = 10, filled;
        /// Ignored; accepted for compatibility with Kapacitor.
        batch_timeout "batch-timeout": Duration = seconds(10), filled;
        /// Size of the socket's receive buffer in bytes; 0 uses the system default.
        read_buffer "read-buffer": i64 = 0;
        /// File or directory with collectd's type definitions.
        typesdb "typesdb": String = "/usr/share/collectd/types.db", filled;
        /// Required packet security: none, sign or encrypt.
        security_level "security-level": String = "none", filled;
        /// Path of the file with users and passwords.
        auth_file "auth-file": String = "/etc/collectd/auth_file", filled;
        /// How multi-value metrics are mapped: split (one point per value) or join (one point with several
        /// fields).
        parse_multivalue_plugin "parse-multivalue-plugin": String = "split", filled;
    }

    /// The OpenTSDB input.
    Opentsdb {
        /// Enables the listener.
        enabled "enabled": bool = false;
        /// Address to listen on, for both the telnet protocol and HTTP.
        bind_address "bind-address": String = ":4242", filled;
        /// Database that the points are assigned to.
        database "database": String = "opentsdb", filled;
        /// Retention policy that the points are assigned to.
        retention_policy "retention-policy": String = "";
        /// Ignored; accepted for compatibility with Kapacitor.
        consistency_level "consistency-level": String = "one", filled;
        /// Enables TLS.
        tls_enabled "tls-enabled": bool = false;
        /// Path of the certificate and private key (PEM).
        certificate "certificate": String = "/etc/ssl/influxdb.pem";
        /// Ignored; accepted for compatibility with Kapacitor.
        batch_size "batch-size": i64 = 1000, filled;
        /// Ignored: points are written immediately.
        batch_pending "batch-pending": i64 = 5, filled;
        /// Ignored; accepted for compatibility with Kapacitor.
        batch_timeout "batch-timeout": Duration = seconds(1), filled;
        /// Ignored: an example is logged at most every 10 seconds.
        log_point_errors "log-point-errors": bool = true;
    }

    /// The OpenTelemetry input.
    Opentelemetry {
        /// Enables the OTLP/gRPC listener. OTLP/HTTP needs no listener: it is served at /v1/metrics of the
        /// API.
        enabled "enabled": bool = false;
        /// Address to listen on.
        bind_address "bind-address": String = ":4317", filled;
        /// Database that the points are assigned to; also for OTLP/HTTP, unless the URL specifies one.
        database "database": String = "opentelemetry", filled;
        /// Retention policy that the points are assigned to; the default one if empty.
        retention_policy "retention-policy": String = "";
        /// Adds the attributes of the instrumentation scope as tags; also for OTLP/HTTP.
        scope_attributes "scope-attributes": bool = false;
    }

    /// One input for line protocol in UDP datagrams.
    Udp {
        /// Enables the listener.
        enabled "enabled": bool = false;
        /// Address to listen on.
        bind_address "bind-address": String = "";
        /// Size of the socket's receive buffer in bytes; 0 uses the system default.
        read_buffer "read-buffer": i64 = 0;
        /// Maximum number of queued UDP datagrams.
        buffer "buffer": i64 = 1000, filled;
        /// Database that the points are assigned to.
        database "database": String = "";
        /// Retention policy that the points are assigned to.
        retention_policy "retention-policy": String = "";
    }
}
