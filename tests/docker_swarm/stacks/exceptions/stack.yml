version: "3.13"
x-idle: &idle {image: "box:1", deploy: {replicas: 0}}
services:
  env_file: {<<: *idle, env_file: app.env, environment: {OVERRIDDEN: same}}
  variables:
    <<: *idle
    user: ${ACCOUNT:-root}
    environment: ["PASSWORD=${FROM_DOT_ENV}", FROM_DOT_ENV, "NESTED=${UNSET:-${FROM_SHELL}}", "SAME=${FROM_SHELL}"]
  merge:
    <<: *idle
    read_only: true
    ports: ["18300:53/tcp", "18300:53/udp"]
    environment: {PASSWORD: hunter2}
    volumes: ["data:/data"]
  restart: {<<: *idle, restart: "no"}
  tmpfs: {<<: *idle, tmpfs: /run}
  bound_port: {<<: *idle, ports: ["127.0.0.1:18310:80"]}
volumes:
  data: {labels: {backup: daily}}
configs:
  unused: {file: app.env}
