# "A threshold that moves" of Kapacitor's guide for beginners.
script: ../../node/tests/guides/getting_started.md#moving

tests:
  - name: an outlier fires
    input: load usage_idle=90,91,90,89,90,91,90,89,90,91,90,89,3,90 every 1s
    expect:
      changes:
        - {time: 12s, level: CRITICAL}
        - {time: 13s, level: OK}
