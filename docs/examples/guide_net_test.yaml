# Kapacitor's reference script for networks.
script: ../../node/tests/guides/reference_scripts.md#net_alert_stream

tests:
  - name: errors per second from four joined counters
    input: net,host=a,interface=eth0 err_in=0,0,600,1600,1600,err_out=0x4,drop_in=0x4,drop_out=0x4
    expect:
      changes:
        - {time: 20s, level: INFO, id: a/net_stats}
        - {time: 30s, level: CRITICAL, id: a/net_stats}
        - {time: 40s, level: OK, id: a/net_stats}
