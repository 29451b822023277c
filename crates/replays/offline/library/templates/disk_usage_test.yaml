template: disk_usage.tick
dbrp: telegraf.autogen
interval: 1m
sideload: {disk/nas/video: {warn: 100, crit: 100}}
tests:
  - name: a device has one alert however it is mounted
    input:
      - disk,host=db02,device=sda1,fstype=ext4,mode=rw,path=/etc/hosts used_percent=94x6
      - disk,host=db02,device=sda1,fstype=ext4,mode=rw,path=/var used_percent=94x6
      - disk,host=db02,device=sda1,fstype=ext4,mode=rw,path=/var/lib/kubelet used_percent=94x6
    expect:
      events:
        - {time: 5m, level: WARNING, message: /var on db02 is 94 % full (warning at 85 %)}
  - name: mounts are apart if their devices are unknown or arbitrary
    input:
      - disk,host=a,path=/ used_percent=1x6
      - disk,host=a,path=/one used_percent=99x6
      - disk,host=a,device=s3fs,fstype=fuse.s3fs,path=/s3 used_percent=1x6
      - disk,host=a,device=s3fs,fstype=fuse.s3fs,path=/two used_percent=99x6
    expect:
      events:
        - {id: 'disk_usage host=a,path=/one'}
        - {id: 'disk_usage host=a,path=/two'}
  - name: a read-only mount alerts only if it fills up, and an image never
    input:
      - disk,host=a,device=sda,fstype=ext4,mode=ro,path=/usr used_percent=99x9
      - disk,host=a,device=sdb,fstype=ext4,mode=ro,path=/volume used_percent=97+0.1x9
      - disk,host=a,device=loop0,fstype=squashfs,mode=rw,path=/snap used_percent=100x9
    expect:
      events:
        - {id: 'disk_usage host=a,path=/volume', level: CRITICAL}
  - name: a volume has its own threshold
    input:
      - disk,host=nas,device=sda,path=/ used_percent=99x6
      - disk,host=nas,device=sdb,path=/video used_percent=99x6
    expect:
      events:
        - {id: 'disk_usage host=nas,path=/'}
  - name: an alert continues when a reboot swaps the names of devices
    input:
      - disk,host=a,device=one,path=/ used_percent=96x9
      - disk,host=a,device=two,path=/data used_percent=97x9
      - disk,host=a,device=two,path=/ used_percent=96x20 from 12m
      - disk,host=a,device=one,path=/data used_percent=97x20 from 12m
    expect:
      events:
        - {time: 5m, id: 'disk_usage host=a,path=/'}
        - {time: 5m, id: 'disk_usage host=a,path=/data'}
  - name: a full disk alerts under its writable path
    input:
      - disk,host=a,device=sda,mode=ro,path=/export used_percent=100x6
      - disk,host=a,device=sda,mode=rw,path=/srv/data used_percent=100x6
    expect:
      events:
        - {id: 'disk_usage host=a,path=/srv/data'}
  - name: a host that reports rarely has one alert for a device
    input:
      - disk,host=a,device=sda,path=/long used_percent=90x6 every 15m
      - disk,host=a,device=sda,path=/ used_percent=90x6 every 15m
    expect:
      events:
        - {id: 'disk_usage host=a,path=/'}
