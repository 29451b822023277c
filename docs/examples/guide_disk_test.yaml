# Kapacitor's reference script for disks (docs/manual/start/kapacitor-guides.md).
script: ../../node/tests/guides/reference_scripts.md#disk_alert_stream

tests:
  - name: each disk has its own level
    input:
      - disk,host=a,path=/ used_percent=70,80,90,95,10x1
      - disk,host=a,path=/data used_percent=20x5
    expect:
      changes:
        - {time: 20s, level: INFO, id: a/disk_used//}
        - {time: 30s, level: WARNING, id: a/disk_used//}
        - {time: 40s, level: CRITICAL, id: a/disk_used//}
        - {time: 50s, level: OK, id: a/disk_used//}
