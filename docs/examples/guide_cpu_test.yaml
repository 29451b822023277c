# Kapacitor's reference script for the CPU (docs/manual/start/kapacitor-guides.md).
script: ../../node/tests/guides/reference_scripts.md#cpu_alert_stream

tests:
  - name: the ten-second mean sets the level
    input:
      - cpu,host=a,cpu=cpu-total usage_idle=25,15,5,90x2
      - cpu,host=a,cpu=cpu0 usage_idle=1x4
    expect:
      events:
        - {time: 10s, level: INFO, message: 'a/cpu_used:75'}
        - {time: 20s, level: WARNING}
        - {time: 30s, level: CRITICAL}
        - {time: 40s, level: OK}
