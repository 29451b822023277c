# Prometheus alerting rules for Farad. They expect the scrape job to be named farad.
groups:
  - name: farad
    rules:
      - alert: FaradDown
        expr: up{job="farad"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          do: "restart it and check its log"
      - alert: FaradAlertsLost
        # A handler's series begins with its first notification, so it may never have been zero.
        expr: >-
          increase(farad_deliveries_dropped_total[15m]) > 0
          or (farad_deliveries_dropped_total > 0 unless last_over_time(farad_deliveries_dropped_total[1h] offset 15m))
        labels: {severity: critical}
        annotations:
          summary: "notifications of topic {{ $labels.topic }} for {{ $labels.handler }} were dropped"
          do: "kapacitor alerts -history -last 1h"
      - alert: FaradIsolated
        expr: farad_alone == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum, and notifies only of the points that it receives itself"
          do: "kapacitorctl status"
      - alert: FaradReceiverDown
        expr: farad_deliveries_oldest_seconds > 300
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.handler }} of topic {{ $labels.topic }} has been failing for 5 minutes"
          do: "kapacitor alerts; kapacitor service-tests {{ $labels.kind }}"
      - alert: FaradTaskStopped
        expr: farad_tasks_enabled > on (instance) sum by (instance) (farad_task_executing)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "an enabled task is not running"
          do: "kapacitor list tasks; kapacitor show TASK"
      - alert: FaradDiskFails
        expr: increase(farad_control_failures_total[5m]) > 0 or increase(farad_log_disk_full_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk"
          do: "free disk space"
      - alert: FaradWritesRefused
        expr: increase(farad_writes_refused_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes"
          do: "find the slow task by avg_exec_time_ns in kapacitor show"
      - alert: FaradBehind
        expr: sum by (instance) (farad_queue_bytes{what=~"points|events"}) > on (instance) 0.8 * farad_queue_bytes_max
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "tasks on {{ $labels.instance }} are falling behind"
          do: "see FaradWritesRefused"
      - alert: FaradPointsUnread
        expr: increase(farad_points_unread_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "points of {{ $labels.database }} reach no task: {{ $labels.reason }}"
          do: "check the server log"
      - alert: FaradEntriesSkipped
        expr: increase(farad_log_entries_skipped_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} skipped points that crashed it"
          do: "see Crash loop protection in the manual"
      - alert: FaradPointsUnusable
        expr: increase(farad_node_errors_total[15m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.node }} of task {{ $labels.task }} is failing on some points"
          do: "kapacitor show {{ $labels.task }}"
      - alert: FaradGroupsGrow
        expr: farad_groups > 10000 and farad_groups > 2 * (farad_groups offset 1d)
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "groups have doubled in a day on {{ $labels.instance }}"
          do: "look for unbounded tags"
      - alert: FaradInfluxDBWaits
        expr: farad_influxdb_waiting_seconds > 60 or increase(farad_influxdb_points_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "InfluxDB {{ $labels.influxdb }} is not accepting writes"
          do: "check /health and the server log"

  - name: farad-cluster
    rules:
      - alert: FaradMemberDown
        expr: max by (job) (farad_cluster_members{status="down"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "a member is down"
          do: "kapacitorctl status"
      - alert: FaradNoLeader
        expr: sum by (job, group) (farad_raft_leader) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.group }} has no single leader"
          do: "kapacitorctl status"
      - alert: FaradRaftStopped
        expr: farad_raft_stopped > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.group }} has stopped on {{ $labels.instance }}: its disk has failed"
          do: "replace the disk, and start with an empty data directory"
      - alert: FaradElections
        expr: increase(farad_raft_elections_total[10m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} has frequent leader elections"
          do: "check network and CPU of the members"
      - alert: FaradMemberLags
        expr: farad_raft_lag_entries > 10000 or farad_shard_behind_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a member is lagging"
          do: "kapacitorctl shards"
      - alert: FaradCheckpointOld
        expr: farad_shard_checkpoint_age_seconds > 900 and on (instance, shard) changes(farad_shard_log_next_index[15m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "shard {{ $labels.shard }} has had no checkpoint for 15 minutes"
          do: "check the log for disk errors"
