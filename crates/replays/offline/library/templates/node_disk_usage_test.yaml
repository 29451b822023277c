template: node_disk_usage.tick
dbrp: prometheus.autogen
interval: 1m
tests:
  - name: one alert for a device, and none for tmpfs or a read-only disk that does not change
    input:
      - node_filesystem_avail_bytes,__name__=a,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/var/lib/docker value=60x6
      - node_filesystem_size_bytes,__name__=s,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/var/lib/docker value=1000x6
      - node_filesystem_readonly,__name__=r,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/var/lib/docker value=0x6
      - node_filesystem_avail_bytes,__name__=a,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/var value=60x6
      - node_filesystem_size_bytes,__name__=s,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/var value=1000x6
      - node_filesystem_readonly,__name__=r,instance=db:9100,device=/dev/sda,fstype=xfs,mountpoint=/var value=0x6
      - node_filesystem_avail_bytes,__name__=a,instance=db:9100,device=tmpfs,fstype=tmpfs,mountpoint=/run value=0x6
      - node_filesystem_size_bytes,__name__=s,instance=db:9100,device=tmpfs,fstype=tmpfs,mountpoint=/run value=1000x6
      - node_filesystem_readonly,__name__=r,instance=db:9100,device=tmpfs,fstype=tmpfs,mountpoint=/run value=0x6
      - node_filesystem_avail_bytes,__name__=a,instance=db:9100,device=/dev/sdb,fstype=ext4,mountpoint=/usr value=0x6
      - node_filesystem_size_bytes,__name__=s,instance=db:9100,device=/dev/sdb,fstype=ext4,mountpoint=/usr value=1000x6
      - node_filesystem_readonly,__name__=r,instance=db:9100,device=/dev/sdb,fstype=ext4,mountpoint=/usr value=1x6
    expect:
      events:
        - {time: 5m, message: '/var on db:9100 is 94 % full (warning at 85 %)'}
  - name: a mount without a size is no full disk
    input:
      - node_filesystem_readonly,instance=a,device=d,mountpoint=/stale value=0x9
      - node_filesystem_size_bytes,instance=a,device=d,mountpoint=/half value=9x9
    expect: {events: [], errors: []}
