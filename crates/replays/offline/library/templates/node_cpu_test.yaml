template: node_cpu.tick
dbrp: prometheus.autogen
interval: 1m
tests:
  - name: hosts that share an instance have separate alerts
    input:
      - node_cpu_seconds_total,instance=localhost:9100,host=busy,cpu=0,mode=idle value=100x25
      - node_cpu_seconds_total,instance=localhost:9100,host=busy,cpu=0,mode=iowait value=100x25
      - node_cpu_seconds_total,instance=localhost:9100,host=calm,cpu=0,mode=idle value=100+54x25
      - node_cpu_seconds_total,instance=localhost:9100,host=calm,cpu=0,mode=iowait value=100x25
    expect:
      events:
        - {level: CRITICAL, message: CPU usage on busy is 100 % (critical at 98 %)}
  - name: waiting for the disk is not usage
    input:
      - node_cpu_seconds_total,instance=a:9100,cpu=0,mode=idle value=100+1x25
      - node_cpu_seconds_total,instance=a:9100,cpu=0,mode=iowait value=100+55x25
    expect: silence
  - name: a system without iowait has the mean of its cores
    input:
      - node_cpu_seconds_total,instance=a:9100,cpu=0,mode=idle value=100+6x25
      - node_cpu_seconds_total,instance=a:9100,cpu=1,mode=idle value=100x25
      - node_cpu_seconds_total,instance=a:9100,cpu=1,mode=user value=100+60x25
    expect:
      events:
        - {level: WARNING, message: 'CPU usage on a:9100 is 95 % (warning at 90 %)'}
