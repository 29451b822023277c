template: container_usage.tick
dbrp: telegraf.autogen
interval: 1m
vars: {measurement: docker_container_mem, value: '"usage_percent"', warn: 90.0, crit: 98.0, row: memory}
sideload: {memory/cache: {warn: 100}}
tests:
  - name: the table overrides the threshold of a container
    input:
      - docker_container_mem,container_name=web,engine_host=a usage_percent=95x6
      - docker_container_mem,container_name=cache,engine_host=a usage_percent=95x6
    expect:
      events:
        - {time: 5m, level: WARNING, message: web on a is 95 % (warning at 90 %)}
