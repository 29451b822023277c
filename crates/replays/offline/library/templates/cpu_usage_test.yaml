template: cpu_usage.tick
dbrp: telegraf.autogen
interval: 1m
tests:
  - name: waiting for the disk is not usage
    input: cpu,cpu=cpu-total,host=a usage_idle=2x20,usage_iowait=93x20
    expect: silence
  - name: an agent need not send the time of waiting
    input: cpu,cpu=cpu-total,host=a usage_idle=5x20
    expect:
      events:
        - {time: 15m, level: WARNING, message: CPU usage on a is 95 % (warning at 90 %)}
