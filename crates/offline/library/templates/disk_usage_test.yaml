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
