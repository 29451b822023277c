script: ../manual/start/coming-from-prometheus.md#targets.tick

tests:
  - name: each target counts once, however often it is scraped
    input:
      - up,dc=eu,instance=a value=1x42
      - up,dc=eu,instance=b value=1x11 0x11 1x18
    expect:
      changes:
        - {time: 3m, level: CRITICAL}
        - {time: 5m, level: OK}
