template: counter_ratio.tick
dbrp: prometheus.autogen
interval: 1m
vars: {errors: requests_total, errors_filter: '"code" =~ /^5/', total: requests_total, groups: [service]}
tests:
  - name: the alert ends although the series of errors disappears
    input:
      - requests_total,service=api,instance=a,code=200 value=5000+90x25
      - requests_total,service=api,instance=b,code=200 value=90+90x25 from 7s
      - requests_total,service=api,instance=a,code=500 value=_x4 0+20x6
    expect:
      changes:
        - {level: WARNING}
        - {level: CRITICAL}
        - {level: WARNING}
        - {level: OK}
  - name: a service that never had an error is fine
    input: requests_total,service=api,instance=a,code=200 value=5000+90x10
    expect: silence
