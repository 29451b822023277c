# "Rates across joined streams" of Kapacitor's guides.
script: ../../node/tests/guides/joined_rates.md#error_percent

tests:
  - name: ratio of failed views per minute
    input:
      - errors,page=/ value=1,9,1 every 30s
      - views,page=/ value=90,0,1 every 30s
    expect:
      results:
        eval: errors,page=/ value=10 1m
