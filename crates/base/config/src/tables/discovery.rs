//! Sections for service discovery, for scrape targets, and of autoscaled clusters.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{minutes, seconds};
use crate::setting::tables;

tables! {
    /// Scrape targets from Azure.
    Azure {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// Port of the targets.
        port "port": i64 = 80, filled;
        /// Subscription ID.
        subscription_id "subscription-id": String = "";
        /// Tenant ID.
        tenant_id "tenant-id": String = "";
        /// Client ID of the application.
        client_id "client-id": String = "";
        /// Client secret of the application.
        client_secret "client-secret": String = "", redacted;
        /// Interval between target refreshes.
        refresh_interval "refresh-interval": Duration = minutes(5), filled;
    }

    /// Scrape targets from Consul.
    Consul {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// Address of Consul, as host:port.
        address "address": String = "127.0.0.1:8500", filled;
        /// ACL token.
        token "token": String = "", redacted;
        /// Datacenter; that of the agent if empty.
        datacenter "datacenter": String = "";
        /// Ignored: service tags are not added to points.
        tag_separator "tag-separator": String = ",", filled;
        /// URL scheme: http or https.
        scheme "scheme": String = "http", filled;
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// Services to discover; all if empty.
        services "services": Vec<String> = Vec::new();
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Name expected in the server's certificate, if it differs from the host.
        ssl_server_name "ssl-server-name": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
    }

    /// Scrape targets from DNS records.
    Dns {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// DNS names to query.
        record_names "record-names": Vec<String> = Vec::new();
        /// Interval between target refreshes.
        refresh_interval "refresh-interval": Duration = seconds(30), filled;
        /// Record type: SRV, A or AAAA.
        kind "type": String = "SRV", filled;
        /// Port of the targets; SRV records contain their own.
        port "port": i64 = 0;
    }

    /// Scrape targets from EC2; also the credentials of ec2Autoscale.
    Ec2 {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that scrapers and scripts refer to.
        id "id": String = "";
        /// Region, such as eu-west-1.
        region "region": String = "";
        /// Access key.
        access_key "access-key": String = "";
        /// Secret key.
        secret_key "secret-key": String = "", redacted;
        /// Profile in the shared credentials file.
        profile "profile": String = "";
        /// Interval between target refreshes.
        refresh_interval "refresh-interval": Duration = minutes(1), filled;
        /// Port of the targets.
        port "port": i64 = 80, filled;
    }

    /// Scrape targets from files.
    FileDiscovery {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// Paths ending in .json, .yml or .yaml; the file name may contain one *.
        files "files": Vec<String> = Vec::new();
        /// Interval between reloads of files that seem unchanged. A change takes effect within seconds.
        refresh_interval "refresh-interval": Duration = minutes(5), filled;
    }

    /// Scrape targets from Google Compute Engine.
    Gce {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// Project ID.
        project "project": String = "";
        /// Zone, such as europe-west1-b.
        zone "zone": String = "";
        /// Instance filter, such as status=RUNNING; all instances if empty.
        filter "filter": String = "";
        /// Interval between target refreshes.
        refresh_interval "refresh-interval": Duration = minutes(1), filled;
        /// Port of the targets.
        port "port": i64 = 80, filled;
        /// Ignored: instance tags are not added to points.
        tag_separator "tag-separator": String = ",", filled;
    }

    /// Scrape targets from Marathon.
    Marathon {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// URLs of the servers.
        servers "servers": Vec<String> = Vec::new();
        /// Interval between target refreshes.
        refresh_interval "refresh-interval": Duration = seconds(30), filled;
        /// Bearer token.
        bearer_token "bearer-token": String = "", redacted;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Name expected in the server's certificate, if it differs from the host.
        ssl_server_name "ssl-server-name": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        retired {
            "timeout" => "Kapacitor no longer uses it";
        }
    }

    /// Scrape targets from Nerve.
    Nerve {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// ZooKeeper servers as host or host:port.
        servers "servers": Vec<String> = Vec::new();
        /// Absolute ZooKeeper paths that hold the targets.
        paths "paths": Vec<String> = Vec::new();
        /// Timeout of ZooKeeper requests.
        timeout "timeout": Duration = seconds(10), filled;
    }

    /// Scrape targets from Serversets.
    Serverset {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// ZooKeeper servers as host or host:port.
        servers "servers": Vec<String> = Vec::new();
        /// Absolute ZooKeeper paths that hold the targets.
        paths "paths": Vec<String> = Vec::new();
        /// Timeout of ZooKeeper requests.
        timeout "timeout": Duration = seconds(10), filled;
    }

    /// A static list of scrape targets.
    StaticDiscovery {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// Targets as host:port.
        targets "targets": Vec<String> = Vec::new();
        /// Labels of every target.
        labels "labels": BTreeMap<String, String> = BTreeMap::new();
    }

    /// Scrape targets from Triton.
    Triton {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that a scraper's discoverer-id refers to.
        id "id": String = "";
        /// Ignored: the client certificate determines the account.
        account "account": String = "";
        /// DNS suffix of the targets.
        dns_suffix "dns-suffix": String = "";
        /// Host of the discovery service.
        endpoint "endpoint": String = "";
        /// Port of the discovery service, and of the targets.
        port "port": i64 = 9163, filled;
        /// Interval between target refreshes.
        refresh_interval "refresh-interval": Duration = minutes(1), filled;
        /// Version of the discovery service's API.
        version "version": i64 = 1, filled;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Name expected in the server's certificate, if it differs from the host.
        ssl_server_name "ssl-server-name": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
    }

    /// One Kubernetes cluster.
    Kubernetes {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// ID that scrapers and scripts refer to.
        id "id": String = "";
        /// The server runs in this cluster and uses its pod's service account.
        in_cluster "in-cluster": bool = false;
        /// URLs of the API servers.
        api_servers "api-servers": Vec<String> = Vec::new();
        /// Bearer token.
        token "token": String = "", redacted;
        /// Path of the CA certificates (PEM).
        ca_path "ca-path": String = "";
        /// Default namespace for scripts, and the namespace of scrape targets; if empty, targets are
        /// discovered in all namespaces.
        namespace "namespace": String = "";
        /// Resource type to scrape: node, pod, service, endpointslice or endpoints (also if empty).
        resource "resource": String = "";
    }

    /// One Docker Swarm cluster.
    Swarm {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Name that scripts refer to with .cluster().
        id "id": String = "";
        /// URLs of the managers.
        servers "servers": Vec<String> = Vec::new();
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the manager's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
    }
}
