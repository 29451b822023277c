script: ../manual/rules/tickscript.md#cpu.tick

tests:
  - name: a short spike does not alert
    input: cpu,host=a idle=90x5 1 90x30 every 2s
    expect: silence

  - name: a busy minute alerts
    input: cpu,host=a idle=20x5 90x6
    expect:
      results:
        mean: |
          cpu,host=a idle=20 1m
          cpu,host=a idle=90 2m
      events:
        - {time: 1m, message: 'a is CRITICAL: 20 % idle'}
        - {time: 2m, level: OK}
