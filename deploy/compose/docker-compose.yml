# Three members behind one address. docs/manual/deploy/docker.md has the steps, which begin with building the image farad.
#
#   cp .env.example .env      then set the password and the URL in it
#   docker compose up -d      only for the first start: it would recreate all members at once
#   ./update.sh               applies a new image, configuration or rules, one member at a time

x-service: &service
  restart: unless-stopped
  # The name of a stopped member is unknown. Learning that must not take long.
  dns_opt: ["timeout:1", "attempts:1"]
  logging:
    driver: json-file
    options: {max-size: 20m, max-file: "5"}

x-member: &member
  <<: *service
  image: ${FARAD_IMAGE:-farad}
  stop_grace_period: 40s
  environment:
    KAPACITOR_HTTP_AUTH_ENABLED: "true"
    KAPACITOR_AUTH_ADMIN_PASSWORD: ${FARAD_ADMIN_PASSWORD:?set it in .env}
    KAPACITOR_FARAD_EXTERNAL_URL: ${FARAD_URL:?set it in .env}
    KAPACITOR_CLUSTER_SHARED_SECRET_FILE: /run/farad/secret

services:
  proxy:
    <<: *service
    image: ${FARAD_PROXY_IMAGE:-haproxy:2.8}
    command: [haproxy, -W, -db, -f, /usr/local/etc/haproxy/haproxy.cfg]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    ports: ["${FARAD_BIND:-127.0.0.1}:${FARAD_PORT:-9092}:9092"]

  kapacitor-1:
    <<: *member
    hostname: kapacitor-1
    volumes:
      - kapacitor-1:/var/lib/kapacitor
      - secret:/run/farad
      - ./config:/etc/kapacitor:ro
      - ./rules:/rules:ro

  kapacitor-2:
    <<: *member
    hostname: kapacitor-2
    volumes:
      - kapacitor-2:/var/lib/kapacitor
      - secret:/run/farad
      - ./config:/etc/kapacitor:ro
      - ./rules:/rules:ro

  kapacitor-3:
    <<: *member
    hostname: kapacitor-3
    volumes:
      - kapacitor-3:/var/lib/kapacitor
      - secret:/run/farad
      - ./config:/etc/kapacitor:ro
      - ./rules:/rules:ro

volumes:
  kapacitor-1:
  kapacitor-2:
  kapacitor-3:
  secret:
