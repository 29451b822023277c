# Error rates by error type, from Kapacitor's guide to joined series.
script: ../../node/tests/guides/joined_rates.md#error_rates

tests:
  - name: error ratio by type
    input:
      - pages,type=404 value=2 10s
      - pages,type=500 value=4 20s
      - pages,type=404 value=1 30s
    expect:
      results:
        eval:
          - error_rates 404_rate=1,500_rate=0 10s
          - error_rates 404_rate=0,500_rate=1 20s
          - error_rates 404_rate=1,500_rate=0 30s
