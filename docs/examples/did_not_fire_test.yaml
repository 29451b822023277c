script: ../manual/on-call/why-an-alert-did-not-fire.md#disk.tick

tests:
  - name: a full disk notifies once, after the pending period
    input: disk,host=db1 used_percent=80,95x40,80
    expect:
      events:
        - {time: 5m10s, level: CRITICAL, id: db1}
        - {time: 7m, level: OK, id: db1}
