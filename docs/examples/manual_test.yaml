# The rule from the first tutorial.
script: ../manual/start/first-alert.md#disk.tick

tests:
  - name: a filling disk notifies Slack at each level
    input: disk,host=db1,path=/ used_percent=75+5x4 41 every 1m
    expect:
      deliveries:
        - {time: 2m, to: slack, message: 'db1:/ is WARNING: 85 % full'}
        - {time: 4m, to: slack, message: 'db1:/ is CRITICAL: 95 % full'}
        - {time: 5m, to: slack, message: 'db1:/ is OK: 41 % full'}

  - name: each disk is tracked separately
    input:
      - disk,host=db1,path=/ used_percent=95 1s
      - disk,host=db1,path=/data used_percent=10 2s
    expect:
      events:
        - {level: CRITICAL, id: 'db1:/'}
