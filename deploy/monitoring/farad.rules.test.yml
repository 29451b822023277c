# Run with: promtool test rules farad.rules.test.yml
rule_files: [farad.rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'farad_tasks_enabled{instance="a"}', values: '2x9'}
      - {series: 'farad_task_executing{instance="a",task="x"}', values: '1x9'}
      - {series: 'farad_task_executing{instance="a",task="y"}', values: '0x9'}
      - {series: 'farad_queue_bytes{instance="a",what="points"}', values: '50x9'}
      - {series: 'farad_queue_bytes{instance="a",what="events"}', values: '40x9'}
      - {series: 'farad_queue_bytes{instance="a",what="loopback"}', values: '99x9'}
      - {series: 'farad_queue_bytes_max{instance="a"}', values: '100x9'}
      - {series: 'farad_raft_leader{instance="a",job="farad",group="control"}', values: '1x9'}
      - {series: 'farad_raft_leader{instance="b",job="farad",group="control"}', values: '1x9'}
      - {series: 'farad_raft_leader{instance="a",job="farad",group="shard-0"}', values: '1x9'}
      - {series: 'farad_raft_leader{instance="b",job="farad",group="shard-0"}', values: '0x9'}
    promql_expr_test:
      - expr: count by (alertname, instance, group) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="FaradTaskStopped", instance="a"}', value: 1}
          - {labels: '{alertname="FaradBehind", instance="a"}', value: 1}
          - {labels: '{alertname="FaradNoLeader", group="control"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'farad_deliveries_dropped_total{handler="new"}', values: '_x20 1x30'}
      - {series: 'farad_deliveries_dropped_total{handler="old"}', values: '1x50'}
    promql_expr_test:
      - expr: count by (handler) (ALERTS{alertname="FaradAlertsLost"})
        eval_time: 25m
        exp_samples:
          - {labels: '{handler="new"}', value: 1}
      - expr: ALERTS{alertname="FaradAlertsLost"}
        eval_time: 45m
        exp_samples: []
