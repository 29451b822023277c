template: metric_sum.tick
dbrp: prometheus.autogen
interval: 1m
vars: {measurement: jobs, warn: 100.0, crit: 500.0, groups: [queue]}
tests:
  - name: an outage is no recovery
    input:
      - jobs,queue=q,instance=a value=60x9 _x19 60x5
      - jobs,queue=q,instance=b value=60x9 _x19 60x5 from 20s
    expect:
      events:
        - {time: 6m, level: WARNING, message: metric_sum queue=q is 120 (warning at 100)}
  - name: an instance that is replaced does not alert
    input:
      - jobs,queue=q,instance=old value=60x9
      - jobs,queue=q,instance=new value=_x9 60x15
    expect: silence
  - name: counters are summed as rates per second
    vars: {cumulative: true}
    input:
      - jobs,queue=q,instance=a value=0+3600x9
      - jobs,queue=q,instance=b value=900000+3600x9 from 20s
    expect:
      events:
        - {message: metric_sum queue=q is 120 (warning at 100)}
