template: week_over_week.tick
dbrp: telegraf.autogen
interval: 30m
vars: {measurement: shop, field: orders}
tests:
  - name: a drop against last week alerts
    input: shop,host=a orders=100x339 40x1 100x2
    expect:
      events:
        - {time: 10230m, level: CRITICAL, message: 'week_over_week host=a has changed by -60 % (critical at 50 %)'}
        - {time: 10290m, level: OK}
  - name: the first week has nothing to compare with
    input: shop,host=a orders=100x100 10x100
    expect: silence
