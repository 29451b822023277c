template: field_ratio.tick
dbrp: telegraf.autogen
interval: 1m
vars: {measurement: diskio, numerator: write_time, denominator: writes, warn: 50.0, crit: 200.0, unit: ' ms', pending: 0s}
tests:
  - name: the time per write of a slow disk, which recovers when it is idle
    input:
      - diskio,name=sda write_time=90000+8000x9,writes=500+100x9
      - diskio,name=sda write_time=162000x9,writes=1400x9 from 10m
    expect:
      events:
        - {level: WARNING, message: field_ratio name=sda is 80 ms (warning at 50 ms)}
        - {level: OK}
  - name: a restart of the counters is no alert
    input:
      - diskio,name=sda write_time=90000+500x5,writes=500+100x5
      - diskio,name=sda write_time=0+500x9,writes=0+100x9 from 6m
    expect: silence
