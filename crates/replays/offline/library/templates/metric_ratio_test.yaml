template: metric_ratio.tick
dbrp: prometheus.autogen
interval: 1m
vars: {numerator: open_fds, denominator: max_fds, warn: 80.0, crit: 95.0}
tests:
  - name: series with the same labels are paired
    input:
      - open_fds,__name__=open_fds,instance=a value=900x6
      - max_fds,__name__=max_fds,instance=a value=1000x6
      - open_fds,__name__=open_fds,instance=b value=900x6
      - max_fds,__name__=max_fds,instance=b value=9000x6
    expect:
      events:
        - {time: 5m, level: WARNING, message: metric_ratio instance=a is 90 % (warning at 80 %)}
  - name: a series without its partner has no ratio
    vars: {numerator: open, denominator: max, warn: -1, crit: 2}
    input:
      - open,instance=a value=5x9
      - max,instance=b value=5x9
    expect: {events: [], errors: []}
