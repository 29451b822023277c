//! The tasks that every scenario runs.

use crate::points::DATABASE;
use serde_json::{Value, json};

pub struct Task {
    /// Id of the task; its events are posted to the receiver's path of the same name.
    pub id: &'static str,
    script: &'static str,
}

/// The length in seconds of the windows that the tasks of [`WINDOWED`] post.
pub const PERIOD: i64 = 60;

/// Ids of the tasks that post windows, not changes of level.
pub const WINDOWED: [&str; 2] = ["windows", "total"];

/// The tasks and endpoints that show the running totals.
pub const TOTALS: [(&str, &str); 2] = [("alerts", "counts"), ("total", "count")];

/// The task that does not group.
pub const WHOLE: &str = "total";

/// `URL` stands for the receiver.
pub const TASKS: [Task; 3] = [
    Task {
        id: "alerts",
        script: r#"
var data = stream
    |from()
        .measurement('cpu')
        .groupBy('host')

data
    |alert()
        .id('{{ index .Tags "host" }}')
        .message('{{ .ID }} is {{ .Level }}')
        .details('{{ .Name }} {{ .Group }}')
        .warn(lambda: "value" > 70.0)
        .crit(lambda: "value" > 90.0)
        .stateChangesOnly()
        .post('URL/alerts')

data
    |eval(lambda: count())
        .as('n')
    |httpOut('counts')
"#,
    },
    Task {
        id: "windows",
        script: r#"
var window = stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |window()
        .period(60s)
        .every(30s)

var mean = window
    |mean('value')
        .as('value')

var count = window
    |count('seq')
        .as('value')

var sum = window
    |sum('seq')
        .as('value')

mean
    |join(count, sum)
        .as('mean', 'count', 'sum')
    |alert()
        .id('{{ index .Tags "host" }}')
        .message('{{ .ID }} at {{ .Time }}')
        .details('{{ .Name }} {{ .Group }}')
        .crit(lambda: TRUE)
        .post('URL/windows')
"#,
    },
    Task {
        id: "total",
        script: r#"
var data = stream
    |from()
        .measurement('cpu')

data
    |eval(lambda: count())
        .as('n')
    |httpOut('count')

data
    |window()
        .period(60s)
        .every(30s)
    |sum('seq')
        .as('sum')
    |alert()
        .id('total')
        .message('{{ .ID }} at {{ .Time }}')
        .details('{{ .Name }} {{ .Group }}')
        .crit(lambda: TRUE)
        .post('URL/total')
"#,
    },
];

/// Reads many points, and makes no events of them.
pub const BULK: Task = Task {
    id: "bulk",
    script: r#"
stream
    |from()
        .measurement('bulk')
    |eval(lambda: "w" + 'w')
        .as('w')
"#,
};

/// Keeps the last million of those points.
pub const HOARD: Task = Task {
    id: "hoard",
    script: r#"
stream
    |from()
        .measurement('bulk')
    |window()
        .periodCount(1000000)
        .everyCount(1000000)
"#,
};

/// Counts the points of each writer.
pub const WRITERS: Task = Task {
    id: "writers",
    script: r#"
stream
    |from()
        .measurement('again')
        .groupBy('writer')
    |eval(lambda: count())
        .as('n')
    |httpOut('n')
"#,
};

/// Sums of many groups.
pub const SUMS: Task = Task {
    id: "sums",
    script: r#"
stream
    |from()
        .measurement('sums')
        .groupBy('g')
    |cumulativeSum('v')
        .as('sum')
    |httpOut('sums')
"#,
};

/// Makes an alert without a handler of each point, to keep the control group busy.
pub const STORM: Task = Task {
    id: "storm",
    script: r#"
stream
    |from()
        .measurement('storm')
        .groupBy('h')
    |alert()
        .id('{{ index .Tags "h" }}')
        .crit(lambda: TRUE)
        .topic('storm')
"#,
};

/// Inhibits the alerts of a host's services while the host is down.
pub const HOSTS_DOWN: Task = Task {
    id: "down",
    script: r#"
stream
    |from()
        .measurement('up')
        .groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .crit(lambda: "v" == 0)
        .stateChangesOnly()
        .inhibit('service', 'host')
        .post('URL/down')
"#,
};

/// The inhibited alerts. A handler of the topic also aggregates them.
pub const SERVICES: Task = Task {
    id: "services",
    script: r#"
stream
    |from()
        .measurement('errors')
        .groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .category('service')
        .crit(lambda: "v" > 0)
        .topic('services')
        .post('URL/services')
"#,
};

/// Alerts that handlers of the topic group and escalate.
pub const LOAD: Task = Task {
    id: "load",
    script: r#"
stream
    |from()
        .measurement('load')
        .groupBy('dc', 'host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .crit(lambda: "v" > 0)
        .topic('load')
"#,
};

/// Alerts with a pending period, for the routing tree.
pub const QUEUES: Task = Task {
    id: "queues",
    script: r#"
stream
    |from()
        .measurement('queue')
        .groupBy('host')
    |alert()
        .crit(lambda: "v" < 90)
        .for(60s)
        .topic('queues')
"#,
};

/// Writes points back to the cluster, into another database.
pub const WRITES_BACK: Task = Task {
    id: "back",
    script: r#"
stream
    |from()
        .measurement('ring')
        .groupBy('host')
    |kapacitorLoopback()
        .database('looped')
        .retentionPolicy('autogen')
"#,
};

/// Counts what was written back.
pub const LOOPED: Task = Task {
    id: "looped",
    script: r#"
stream
    |from()
        .measurement('ring')
        .groupBy('host')
    |eval(lambda: count())
        .as('n')
    |httpOut('n')
"#,
};

/// A deadman alert: a host that does not beat for some seconds is dead. A failover takes less.
pub const SILENCE: Task = Task {
    id: "silence",
    script: r#"
var pulse = stream
    |from()
        .measurement('pulse')
        .groupBy('host')

pulse
    |deadman(0.0, 5s)
        .id('{{ index .Tags "host" }}')
        .stateChangesOnly()
        .post('URL/silence')

pulse
    |httpOut('beats')
"#,
};

/// Counts the points that are written without an idempotency key.
pub const UNKEYED: Task = Task {
    id: "unkeyed",
    script: r#"
stream
    |from()
        .measurement('unkeyed')
        .groupBy('host')
    |eval(lambda: count())
        .as('n')
    |httpOut('counts')
"#,
};

/// Points that only some members get.
pub const SIDE: Task = Task {
    id: "side",
    script: r#"
var data = stream
    |from()
        .measurement('side')
        .groupBy('host')

data
    |alert()
        .id('{{ index .Tags "host" }}')
        .crit(lambda: "v" > 10)
        .stateChangesOnly()
        .post('URL/side')

data
    |eval(lambda: count())
        .as('n')
    |httpOut('counts')
"#,
};

/// Asks InfluxDB every second, and makes an event of each response.
pub const QUERIES: Task = Task {
    id: "queries",
    script: r#"
batch
    |query('SELECT count(v) FROM "telegraf"."autogen"."m"')
        .period(1h)
        .every(1s)
        .align()
        .catchUp()
    |alert()
        .id('run')
        .message('{{ .Time.Unix }}')
        .crit(lambda: TRUE)
        .post('URL/queries')
"#,
};

/// An agent numbers the points, and the task counts what comes back.
pub const NUMBERED: Task = Task {
    id: "numbered",
    script: r#"
stream
    |from()
        .measurement('numbered')
    @number()
    |stateCount(lambda: TRUE)
    |httpOut('n')
"#,
};

impl Task {
    /// The request that defines it, with its events posted to `receiver` (`http://host:port`).
    pub fn request(&self, receiver: &str) -> Value {
        json!({
            "id": self.id,
            "type": "stream",
            "dbrps": [{"db": DATABASE, "rp": "autogen"}],
            "script": self.script.replace("URL", receiver),
            "status": "enabled",
        })
    }
}
