template: disk_full_soon.tick
dbrp: telegraf.autogen
interval: 1m
tests:
  - name: a disk with three hours left is critical
    input: disk,host=a,path=/ used_percent=75+0.1x71
    expect:
      events:
        - {time: 70m, level: CRITICAL, message: '/ on a is 82 % full and will be full in 3.0 h (critical at 4 h)'}
  - name: a disk with ten hours left is a warning
    input: disk,host=a,path=/ used_percent=86+0.02x120
    expect:
      events:
        - {time: 70m, level: WARNING}
  - name: steady, shrinking and nearly empty disks are fine
    input:
      - disk,host=a,path=/ used_percent=90x120
      - disk,host=b,path=/ used_percent=90-0.1x120
      - disk,host=c,path=/ used_percent=1+0.4x120
    expect: silence
  - name: one large file, a short ramp and rotated logs are no growth
    input:
      - disk,host=file,path=/ used_percent=70x90 76x90
      - disk,host=new,path=/ used_percent=20x70 20+4.5x10 65x100
      - disk,host=logs,path=/ used_percent=70+0.2x29 70+0.2x29 70+0.2x29 70+0.2x29 70+0.2x29 70+0.2x29
    expect: silence
  - name: a disk that grows in steps alerts once
    input: disk,host=a,path=/ used_percent=70x14 71x14 72x14 73x14 74x14 75x14 76x14 77x14 78x14 79x14
    expect:
      events:
        - {level: WARNING}
  - name: a clean-up ends the alert after ten minutes
    input: disk,host=a,path=/ used_percent=75+0.1x80 65x20
    expect:
      events:
        - {time: 70m, level: CRITICAL}
        - {time: 92m, level: OK, message: / on a is 65 % full and no longer filling up fast}
  - name: a device has one alert, and an ignored type has none
    vars: {ignored_types: tmpfs}
    input:
      - disk,host=a,device=sda,fstype=ext4,path=/var/lib/kubelet used_percent=75+0.1x71
      - disk,host=a,device=sda,fstype=ext4,path=/ used_percent=75+0.1x71
      - disk,host=a,device=tmpfs,fstype=tmpfs,path=/run used_percent=75+0.1x71
    expect:
      events:
        - {id: 'disk_full_soon host=a,path=/'}
