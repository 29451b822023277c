template: silent_host.tick
dbrp: telegraf.autogen
tests:
  - name: only the silent host alerts, and recovers
    input:
      - system,host=a uptime=1x90
      - system,host=b uptime=1x12 _x53 1x24
    expect:
      events:
        - {time: 6m, level: CRITICAL, id: silent_host host=b, message: b has sent no points for 2m}
        - {time: 12m, level: OK, id: silent_host host=b}
