template: node_forecast.tick
dbrp: prometheus.autogen
interval: 1m
tests:
  - name: a leak alerts, and a single step does not
    input:
      - node_filesystem_avail_bytes,__name__=a,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/ value=250-1x100
      - node_filesystem_size_bytes,__name__=s,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/ value=1000x100
      - node_filesystem_avail_bytes,__name__=a,instance=db:9100,device=/dev/sdb,fstype=xfs,mountpoint=/data value=300x40 100x59
      - node_filesystem_size_bytes,__name__=s,instance=db:9100,device=/dev/sdb,fstype=xfs,mountpoint=/data value=1000x100
    expect:
      events:
        - {time: 90m, message: '/ on db:9100 is 84 % full and will be full in 2.7 h (critical at 4 h)'}
