template: burn_rate.tick
dbrp: telegraf.autogen
interval: 1m
vars: {measurement: http}
tests:
  - name: an outage alerts quickly, and the short window ends the alert
    input: http,service=api total=100x74,errors=0x59 50x4 0x9
    expect:
      events:
        - {time: 62m, level: CRITICAL}
        - {time: 70m, level: OK}
  - name: a brief burst does not alert
    input: http,service=api total=100x70,errors=0x59 50 0x9
    expect: silence
  - name: an old total of errors is no outage
    vars: {cumulative: true}
    input: http,service=api total=1000+100x70,errors=900x70
    expect: silence
