//! All sections of the configuration: one list, in the order in which they are printed.

mod discovery;
mod events;
mod farad;
mod influxdb;
mod inputs;
mod messengers;
mod pagers;
mod prometheus;
mod scraping;
mod server;

use std::time::Duration;

pub use discovery::{
    Azure, Consul, Dns, Ec2, FileDiscovery, Gce, Kubernetes, Marathon, Nerve, Serverset, StaticDiscovery,
    Swarm, Triton,
};
pub use events::{
    BasicAuth, Httppost, Kafka, Mqtt, Sensu, Servicenow, Severity, SeverityMap, Snmptrap, Zenoss,
};
pub use farad::{Cluster, Farad, Rpc, WithoutMajority};
pub use influxdb::{Influxdb, SubscriptionMode};
pub use inputs::{Collectd, Graphite, Opentelemetry, Opentsdb, Udp};
pub use messengers::{Discord, Googlechat, Hipchat, Ntfy, Slack, Smtp, Sns, Talk, Teams, Telegram, Webex};
pub use pagers::{
    Alerta, Alertmanager, Bigpanda, Incidentio, Jira, Opsgenie, Opsgenie2, Pagerduty, Pagerduty2, Pushover,
    Victorops,
};
pub use prometheus::Prometheus;
pub use scraping::Scraper;
pub use server::{
    Alert, Auth, ConfigOverride, Deadman, Fluxtask, Http, Load, Logging, Replay, Reporting, Stats, Storage,
    Task, Tls, Udf, UdfFunction,
};

use crate::setting::tables;

tables! {
    /// The configuration of one member.
    Config {
        /// Name at which other hosts, including InfluxDB, reach this server; .ServerInfo.Hostname in
        /// templates. In a cluster it is the member's name and must be unique.
        hostname "hostname": String = "localhost";
        /// Directory for the server's identity and all its data. Required in a configuration file.
        data_dir "data_dir": String = "";
        /// Starts without the overrides that were set through the API. Use it when an override prevents the
        /// server from starting.
        skip_config_overrides "skip-config-overrides": bool = false;
        /// Retention policy of writes that specify none, such as Telegraf's. If empty, they reach the tasks that
        /// read "autogen" or the empty policy.
        default_retention_policy "default-retention-policy": String = "";

        /// Alert topics.
        alert "alert": Alert = Alert::default();
        /// Users and their permissions.
        auth "auth": Auth = Auth::default();
        /// The HTTP server: API and writes.
        http "http": Http = Http::default();
        /// Recordings.
        replay "replay": Replay = Replay::default();
        /// Kapacitor's database file.
        storage "storage": Storage = Storage::default();
        /// Tasks.
        task "task": Task = Task::default();
        /// Flux tasks.
        fluxtask "fluxtask": Fluxtask = Fluxtask::default();
        /// A directory of tasks, templates and handlers that are defined at startup.
        load "load": Load = Load::default();
        /// InfluxDB clusters to subscribe to, query and write to. If several are enabled, exactly one must be
        /// the default.
        influxdb "influxdb": Vec<Influxdb> = vec![Influxdb::default()], elements("name");
        /// Stores with Prometheus' query API, in which rule files are evaluated. The first one is the default.
        prometheus "prometheus": Vec<Prometheus> = Vec::new(), own;
        /// The server's log.
        logging "logging": Logging = Logging::default();
        /// Configuration overrides through the API.
        config_override "config-override": ConfigOverride = ConfigOverride::default();
        /// TLS of the HTTP server.
        tls "tls": Tls = Tls::default();

        /// Graphite inputs.
        graphite "graphite": Vec<Graphite> = Vec::new();
        /// The collectd input.
        collectd "collectd": Collectd = Collectd::default();
        /// The OpenTSDB input.
        opentsdb "opentsdb": Opentsdb = Opentsdb::default();
        /// The OpenTelemetry input.
        opentelemetry "opentelemetry": Opentelemetry = Opentelemetry::default(), own;
        /// Inputs for line protocol over UDP.
        udp "udp": Vec<Udp> = Vec::new();

        /// The Alerta handler.
        alerta "alerta": Alerta = Alerta::default(), overridable;
        /// The BigPanda handler.
        bigpanda "bigpanda": Bigpanda = Bigpanda::default(), overridable;
        /// Discord workspaces for the discord handler.
        discord "discord": Vec<Discord> = vec![Discord::default()], elements("workspace"), single;
        /// The HipChat handler.
        hipchat "hipchat": Hipchat = Hipchat::default(), overridable;
        /// Kafka clusters for the kafka handler.
        kafka "kafka": Vec<Kafka> = vec![Kafka::default()], elements("id");
        /// Brokers for the mqtt handler.
        mqtt "mqtt": Vec<Mqtt> = vec![Mqtt::default()], elements("name");
        /// The OpsGenie handler, version 1 of its API.
        opsgenie "opsgenie": Opsgenie = Opsgenie::default(), overridable;
        /// The OpsGenie handler, version 2 of its API.
        opsgenie2 "opsgenie2": Opsgenie2 = Opsgenie2::default(), overridable;
        /// The PagerDuty handler, version 1 of its API.
        pagerduty "pagerduty": Pagerduty = Pagerduty::default(), overridable;
        /// The PagerDuty handler, version 2 of its API.
        pagerduty2 "pagerduty2": Pagerduty2 = Pagerduty2::default(), overridable;
        /// The Pushover handler.
        pushover "pushover": Pushover = Pushover::default(), overridable;
        /// Endpoints for the post handler and the httpPost node.
        httppost "httppost": Vec<Httppost> = vec![Httppost::default()], elements("endpoint");
        /// The e-mail handler.
        smtp "smtp": Smtp = Smtp::default(), overridable;
        /// The SNMP trap handler.
        snmptrap "snmptrap": Snmptrap = Snmptrap::default(), overridable;
        /// The Sensu handler.
        sensu "sensu": Sensu = Sensu::default(), overridable;
        /// The ServiceNow handler.
        servicenow "servicenow": Servicenow = Servicenow::default(), overridable;
        /// Slack workspaces for the slack handler.
        slack "slack": Vec<Slack> = vec![Slack::default()], elements("workspace"), single;
        /// The Talk handler.
        talk "talk": Talk = Talk::default(), overridable;
        /// The Microsoft Teams handler.
        teams "teams": Teams = Teams::default(), overridable;
        /// The Telegram handler.
        telegram "telegram": Telegram = Telegram::default(), overridable;
        /// The VictorOps (Splunk On-Call) handler.
        victorops "victorops": Victorops = Victorops::default(), overridable;
        /// The Zenoss handler.
        zenoss "zenoss": Zenoss = Zenoss::default(), overridable;
        /// The handler that sends alerts to an Alertmanager.
        alertmanager "alertmanager": Alertmanager = Alertmanager::default(), own;
        /// The Google Chat handler.
        googlechat "googlechat": Googlechat = Googlechat::default(), own;
        /// The incident.io handler.
        incidentio "incidentio": Incidentio = Incidentio::default(), own;
        /// The Jira handler.
        jira "jira": Jira = Jira::default(), own;
        /// The ntfy handler.
        ntfy "ntfy": Ntfy = Ntfy::default(), own;
        /// The Amazon SNS handler.
        sns "sns": Sns = Sns::default(), own;
        /// The Webex handler.
        webex "webex": Webex = Webex::default(), own;

        /// Scrapers of Prometheus metrics.
        scraper "scraper": Vec<Scraper> = Vec::new(), elements("name");
        /// Scrape targets from Azure.
        azure "azure": Vec<Azure> = Vec::new(), elements("id");
        /// Scrape targets from Consul.
        consul "consul": Vec<Consul> = Vec::new(), elements("id");
        /// Scrape targets from DNS records.
        dns "dns": Vec<Dns> = Vec::new(), elements("id");
        /// Scrape targets from EC2; also the credentials of ec2Autoscale.
        ec2 "ec2": Vec<Ec2> = Vec::new(), elements("id");
        /// Scrape targets from files.
        file_discovery "file-discovery": Vec<FileDiscovery> = Vec::new(), elements("id");
        /// Scrape targets from Google Compute Engine.
        gce "gce": Vec<Gce> = Vec::new(), elements("id");
        /// Scrape targets from Marathon.
        marathon "marathon": Vec<Marathon> = Vec::new(), elements("id");
        /// Scrape targets from Nerve.
        nerve "nerve": Vec<Nerve> = Vec::new(), elements("id");
        /// Scrape targets from Serversets.
        serverset "serverset": Vec<Serverset> = Vec::new(), elements("id");
        /// A static list of scrape targets.
        static_discovery "static-discovery": Vec<StaticDiscovery> = Vec::new(), elements("id");
        /// Scrape targets from Triton.
        triton "triton": Vec<Triton> = Vec::new(), elements("id");

        /// Kubernetes clusters, for k8sAutoscale and as scrape targets.
        kubernetes "kubernetes": Vec<Kubernetes> = Vec::new(), elements("id"), single;
        /// Docker Swarm clusters, for swarmAutoscale.
        swarm "swarm": Vec<Swarm> = Vec::new(), elements("id");

        /// Kapacitor's usage reporting. Farad sends no reports.
        reporting "reporting": Reporting = Reporting::default();
        /// Internal statistics, emitted as points.
        stats "stats": Stats = Stats::default();
        /// User-defined functions (UDFs).
        udf "udf": Udf = Udf::default();
        /// Defaults of the deadman node, which alerts when throughput is too low.
        deadman "deadman": Deadman = Deadman::default();

        /// Durability, queues and memory limits.
        farad "farad": Farad = Farad::default(), own;
        /// Clustering for high availability. Unless enabled is true, only shards and locality-tag apply. Use the same
        /// values on all members, except for the addresses and roles.
        cluster "cluster": Cluster = Cluster::default(), own;
        /// RPC between cluster members.
        rpc "rpc": Rpc = Rpc::default(), own;
        retired {
            "static" => "the labels of a [[static-discovery]] belong in [static-discovery.labels]";
            "enterprise" => "Farad needs no license; this server joins a cluster only with [cluster] enabled and shared-secret";
        }
    }
}

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

const fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

const fn days(count: u64) -> Duration {
    Duration::from_secs(24 * 3600 * count)
}

fn strings(items: &[&str]) -> Vec<String> {
    items.iter().map(|&item| item.to_owned()).collect()
}
