template: histogram_quantile.tick
dbrp: prometheus.autogen
interval: 1m
vars: {measurement: seconds_bucket, quantile: 0.9, warn: 0.5, crit: 2.0, unit: ' s', pending: 0s, groups: [job]}
tests:
  - name: the quantile of two instances, which recovers when the requests stop
    input:
      - seconds_bucket,job=api,instance=a,le=0.1 value=700+50x9 1150x9
      - seconds_bucket,job=api,instance=a,le=1.1 value=900+50x9 1350x9
      - seconds_bucket,job=api,instance=a,le=+Inf value=999+50x9 1449x9
      - seconds_bucket,job=api,instance=b,le=0.1 value=0x19
      - seconds_bucket,job=api,instance=b,le=1.1 value=0+50x9 450x9
      - seconds_bucket,job=api,instance=b,le=+Inf value=0+50x9 450x9
    expect:
      events:
        - {level: WARNING, message: histogram_quantile job=api is 0.9 s (warning at 0.5 s)}
        - {level: OK}
  - name: slow requests before the first scrape do not count
    input:
      - seconds_bucket,job=api,instance=a,le=0.1 value=0+50x9
      - seconds_bucket,job=api,instance=a,le=5 value=9000+50x9
      - seconds_bucket,job=api,instance=a,le=+Inf value=9000+50x9
    expect: silence
