# What 0.6.0 read differently from Docker.
x-idle: &idle {image: "box:1", networks: [host], deploy: {replicas: 0}}
services:
  passwords:
    <<: *idle
    env_file: app.env
    environment: {OCTAL: 01234567, FRACTION: 123456.10, POWER: 12e45, DAY: 2024-01-31, UNSET: , BRACES: "a{{b", VALID: "a{{1}}$$b"}
    entrypoint: serve --password "a\b"
    command: "--password #hunter2"
    labels: {version: 1.10}
    volumes: ["/srv/z/:/z", "./site:/site", "data:/data"]
    deploy: {replicas: 0, labels: {version: 2.50}}
  ports:
    <<: *idle
    networks: [default]
    ports: [15432, "15433/udp", "17000-17001", "0:15435", {target: 16379}, {target: 16380, mode: host}]
  second: {<<: *idle, networks: [default], ports: [15432]}
networks:
  host: {external: true}
volumes:
  data: {driver_opts: {password: 0123}}
