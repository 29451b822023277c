template: disk_full_soon.tick
dbrp: telegraf.autogen
interval: 1m
tests:
  - name: a disk with three hours left is critical
    input: disk,host=a,path=/ used_percent=75+0.1x71
    expect:
      events:
        - {time: 70m, level: CRITICAL, message: 'disk_full_soon host=a,path=/ is CRITICAL: 82 % used, full in 3.0 h'}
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
