# The rule from the second tutorial.
script: ../manual/start/first-alert.md#queue.tick

tests:
  - name: a growing queue reaches each level after a minute
    input: queue,host=app1,name=mail waiting=100x1 101x1 1000x1 1001x1 12 every 1m
    expect:
      events:
        - {time: 3m, level: WARNING, message: 101 jobs are waiting in mail on app1}
        - {time: 7m, level: CRITICAL, message: 1001 jobs are waiting in mail on app1}
        - {time: 8m, level: OK}

  - name: each queue is tracked separately
    input:
      - queue,host=app1,name=mail waiting=5000x6
      - queue,host=app1,name=print waiting=10x6
    expect:
      events:
        - {level: CRITICAL, id: 'queue:host=app1,name=mail'}
