# Three members on one network, a task, this machine's CPU and memory, and a receiver of alerts.
#
#   docker compose up                     the receiver shows an alert within half a minute
#   docker compose kill kapacitor-1       the other two go on; see the feeder and the receiver
#   docker compose start kapacitor-1      it catches up
#   docker compose down -v                all gone
#
# The first start compiles the image farad-demo, which is not optimized. See docs/manual/deploy/docker.md, and
# docs/internals/dependencies.md#build-times for how long that takes.
#
#   FARAD_SECRET                    what members know each other by: 32 random characters or more. Without it
#                                   the first member that starts makes one for all, in a volume.
#   FARAD_BIND, FARAD_PORT_1 to 3   where the API is published: 127.0.0.1, ports 9092, 9192 and 9292.
#                                   It asks nobody for a password.
#   FARAD_IMAGE                     another image. `up --no-build` uses it as it is; if Compose builds it, it is optimized.

x-farad: &farad
  image: &image ${FARAD_IMAGE:-farad-demo}
  build:
    context: .
    dockerfile: deploy/docker/Dockerfile
    args:
      IMAGE_NAME: *image
  networks: [farad]
  restart: unless-stopped
  # The name of a member that was killed is unknown. To learn that must not take long.
  dns_opt: ["timeout:1", "attempts:1"]

x-member: &member
  <<: *farad
  # A stop runs what is queued and hands the leadership over.
  stop_grace_period: 40s
  healthcheck:
    test: ["CMD", "/healthcheck.sh"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 60s
  environment:
    KAPACITOR_CLUSTER_ENABLED: "true"
    KAPACITOR_CLUSTER_PEERS: kapacitor-1:9090,kapacitor-2:9090,kapacitor-3:9090
    KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT: "3"
    KAPACITOR_CLUSTER_SHARED_SECRET: ${FARAD_SECRET:-}
    KAPACITOR_CLUSTER_SHARED_SECRET_FILE: /run/farad/secret
    KAPACITOR_CLUSTER_SHARDS: "8"

services:
  kapacitor-1:
    <<: *member
    hostname: kapacitor-1
    volumes: ["kapacitor-1:/var/lib/kapacitor", "secret:/run/farad"]
    ports: ["${FARAD_BIND:-127.0.0.1}:${FARAD_PORT_1:-9092}:9092"]

  kapacitor-2:
    <<: *member
    hostname: kapacitor-2
    volumes: ["kapacitor-2:/var/lib/kapacitor", "secret:/run/farad"]
    ports: ["${FARAD_BIND:-127.0.0.1}:${FARAD_PORT_2:-9192}:9092"]

  kapacitor-3:
    <<: *member
    hostname: kapacitor-3
    volumes: ["kapacitor-3:/var/lib/kapacitor", "secret:/run/farad"]
    ports: ["${FARAD_BIND:-127.0.0.1}:${FARAD_PORT_3:-9292}:9092"]

  # Shows each alert, and whether its key was there before.
  receiver:
    <<: *farad
    hostname: receiver
    command: ["farad-demo", "receive", "-listen", ":8080"]
    healthcheck: {disable: true}

  # Defines the task as soon as the members have found each other, and ends.
  task:
    <<: *farad
    command:
      - farad-demo
      - define
      - -url=http://kapacitor-1:9092
      - -url=http://kapacitor-2:9092
      - -url=http://kapacitor-3:9092
      - -post=http://receiver:8080/
    restart: on-failure
    healthcheck: {disable: true}
    depends_on: [kapacitor-1, kapacitor-2, kapacitor-3, receiver]

  # Writes to each member in turn, and to the next when one does not answer. Once a minute it keeps
  # the processors busy, so that there is something to see.
  feeder:
    <<: *farad
    command:
      - farad-demo
      - feed
      - -url=http://kapacitor-1:9092
      - -url=http://kapacitor-2:9092
      - -url=http://kapacitor-3:9092
      - -host=this-machine
    healthcheck: {disable: true}
    depends_on: [kapacitor-1, kapacitor-2, kapacitor-3]

networks:
  farad:

volumes:
  kapacitor-1:
  kapacitor-2:
  kapacitor-3:
  secret:
