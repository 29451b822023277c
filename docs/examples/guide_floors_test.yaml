# Each floor's share of its building's power, from Kapacitor's guide to joined series.
script: ../../node/tests/guides/joined_rates.md#floors

tests:
  - name: each floor is joined with its building
    input:
      - building_power,building=x value=10,20 every 10s
      - floor_power,building=x,floor=1 value=2,5 every 10s
      - floor_power,building=x,floor=2 value=8,15 every 10s
    expect:
      results:
        eval:
          - building_power,building=x,floor=1 fraction=0.2 0s
          - building_power,building=x,floor=2 fraction=0.8 0s
          - building_power,building=x,floor=1 fraction=0.25 10s
          - building_power,building=x,floor=2 fraction=0.75 10s
