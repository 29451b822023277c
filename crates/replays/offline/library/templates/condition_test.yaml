template: condition.tick
dbrp: prometheus.autogen
interval: 1m
vars: {measurement: up, crit: '"value" == 0.0', subject: '{{ index .Tags "instance" }}', problem: is down}
tests:
  - name: the alert of a series that disappears ends
    input: up,instance=a value=1x1 0x6
    until: 20m
    expect:
      events:
        - {time: 7m, level: CRITICAL, message: a is down}
        - {level: OK}
