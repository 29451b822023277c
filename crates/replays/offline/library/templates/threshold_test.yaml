template: threshold.tick
dbrp: telegraf.autogen
interval: 1m
vars: {measurement: cpu, value: '"usage"', warn: 80.0, crit: 95.0, row: cpu}
sideload: {cpu/batch1: {warn: 100, crit: 100}}
tests:
  - name: each level has its own pending period
    input: cpu,host=a usage=85x2 99x5 10
    expect:
      events:
        - {time: 5m, level: WARNING}
        - {time: 8m, level: CRITICAL, message: 'threshold host=a is 99 (critical at 95)'}
        - {time: 9m, level: OK}
  - name: a short spike is ignored
    input: cpu,host=a usage=99x4 10 99x4
    expect: silence
  - name: the table overrides the thresholds of a host
    input: cpu,host=batch1 usage=99x10
    expect: silence
  - name: large values have no exponent
    input: cpu,host=a usage=24691.2x5
    expect:
      events:
        - {message: threshold host=a is 24691 (critical at 95)}
