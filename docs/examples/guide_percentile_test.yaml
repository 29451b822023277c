# "A more complex script" of Kapacitor's guide for beginners: the 95th percentile of a service.
script: ../../node/tests/guides/getting_started.md#percentile

tests:
  - name: an anomalous minute fires
    input: cpu,service=web,datacenter=eu usage_idle=90x35 10x6 90x6
    expect:
      changes:
        - {time: 7m, level: CRITICAL, id: cpu/web/eu}
        - {time: 8m, level: WARNING, id: cpu/web/eu}
