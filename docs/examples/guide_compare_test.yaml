# "Compare two measurements" of Kapacitor's guides.
script: ../../node/tests/guides/two_measurements.md#compare

tests:
  - name: one measurement is missing a point
    input:
      - m1 value=1x13
      - m2 value=1x3 _ 1x8
    expect:
      changes:
        - {time: 1m, level: CRITICAL, id: 'm1:nil'}
        - {time: 2m, level: OK, id: 'm1:nil'}
      results:
        eval10:
          - m1 m1.value=6i,m2.value=5i,value_diff=1i 1m
          - m1 m1.value=6i,m2.value=6i,value_diff=0i 2m
