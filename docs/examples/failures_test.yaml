script: ../manual/operate/troubleshooting.md#disk.tick

tests:
  - name: a full disk notifies once
    input: disk,host=db1 used_percent=80,95x1,80
    expect:
      deliveries:
        - {time: 10s, to: slack, level: CRITICAL, id: 'disk:host=db1'}
        - {time: 30s, to: slack, level: OK, id: 'disk:host=db1'}
