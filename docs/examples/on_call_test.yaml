script: ../manual/on-call/manage-alerts.md#disk.tick

tests:
  - name: low free space fires and resolves
    input: disk,host=db1 free=50,5,50 every 1m
    expect:
      events:
        - {time: 1m, level: CRITICAL, id: disk-db1}
        - {time: 2m, level: OK, id: disk-db1}
