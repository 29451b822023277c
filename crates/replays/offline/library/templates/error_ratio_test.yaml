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
  - name: cumulative counters of several instances, one of which restarts
    vars: {cumulative: true}
    input:
      - http,service=api,host=a total=9000+100x13,errors=900x5 1000x7
      - http,service=api,host=b total=7000+100x2,errors=700x2
      - http,service=api,host=b total=100+100x10,errors=0x10 from 3m
    expect:
      events:
        - {level: CRITICAL, message: 'error_ratio service=api: 10 % of requests fail (critical at 5 %)'}
        - {level: OK}
