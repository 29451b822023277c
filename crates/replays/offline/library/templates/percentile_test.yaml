template: percentile.tick
dbrp: telegraf.autogen
interval: 5s
vars: {measurement: request, field: ms, warn: 200.0, crit: 500.0, unit: ' ms', pending: 0s}
tests:
  - name: a slow instance raises the percentile of its service, until its samples have left the window
    input:
      - request,service=api,host=a ms=20x240
      - request,service=api,host=b ms=20x60 300x24 20x156
    expect:
      events:
        - {level: WARNING, message: percentile service=api is 300 ms (warning at 200 ms)}
        - {level: OK}
  - name: a single slow request is no alert
    input: request,service=api ms=20x60 9000 20x60
    expect: silence
  - name: few samples are no evidence
    input: request,service=api ms=900x5 _x30 900x5
    expect: silence
