template: error_ratio.tick
dbrp: telegraf.autogen
interval: 1m
vars: {measurement: http}
tests:
  - name: a burst of errors alerts until it has left the window
    input: http,service=api total=100x13,errors=0x4 50 0x7
    expect:
      events:
        - {time: 6m, level: CRITICAL}
        - {time: 11m, level: OK}
  - name: a service without requests is fine
    input: http,service=api total=0x10,errors=0x10
    expect: silence
