# Values that Docker reads in its own way.
version: "3.13"
x-idle: &idle {image: "box:1", deploy: {replicas: 0}}
services:
  numbers:
    image: box:1
    environment: {WHOLE: 2, WORD: no, QUOTED: "010"}
    labels: {version: 1.1, empty: }
    sysctls: [net.core.somaxconn=010]
    logging: {driver: json-file, options: {max-file: 10, tag: }}
    ulimits: {nofile: 0x400, nproc: {soft: 010, hard: 1_000}}
    volumes: ["data:/data"]
    deploy: {replicas: 00, labels: {version: 2.5}, update_config: {parallelism: 010}}
  variables:
    <<: *idle
    environment:
      UNSET:
      FROM_SHELL:
      EMPTY: ""
      LEFT_EMPTY: ""
      FILLED: ${FROM_SHELL}-${UNSET:-default}-${UNSET-other}-$$HOME-$FROM_SHELL${UNSET:-}
  listed: {<<: *idle, environment: [UNSET, FROM_SHELL, EMPTY=, A=1, A=2], labels: [bare]}
  templates:
    image: box:1
    deploy: {replicas: 0, labels: {tier: front}}
    environment:
      ROLE: '{{if eq .Task.Slot "1"}}primary{{else}}standby{{end}}'
      PEER: '{{join "." .Service.Name .Task.Slot}}'
      PADDED: '{{printf "%03s" .Task.Slot}}'
      PIPED: '{{.Node.Hostname | printf "%s}}" -}} x'
      LABEL: '{{index .Service.Labels "tier"}}'
      EACH: '{{range $$key, $$value := .Service.Labels}}{{$$key}}={{$$value}} {{end}}'
      WITHIN: '{{with .Node}}{{.Platform.OS}}{{end}}{{/* a comment */}}'
      ESCAPED: '{{`{{.Name}}`}} {{"{{"}}.Name}}'
  commands:
    <<: *idle
    entrypoint: |
      serve --tag a#b # a comment
      --colour "#fff" \
      --last
    command: say "a\b" 'a\b' a\ b "" "\"" '{{.Name}}' && more
  nothing: {<<: *idle, command: "", entrypoint: [], dns: [], networks: [], volumes: [], ports: [], healthcheck: {test: ""}}
  empty_tables:
    image: box:1
    healthcheck: {}
    logging: {}
    volumes: [{type: bind, source: /a, target: /a, bind: {}}, {type: tmpfs, target: /b, tmpfs: {}}, "bare:/c"]
    deploy: {replicas: 0, update_config: {}, rollback_config: {}, restart_policy: {}, resources: {limits: {}, reservations: {}}}
  ports:
    <<: *idle
    ports: ["5432", 5433, "5434/udp", "0:5435", "7000-7001", "18100-18101:80-81", "18110-18111:90", "0.0.0.0:18120:80",
            "[::]:18121:80", "0.0.0.0::5436", "18130:80/sctp", {target: 6379}, {target: 6380, mode: host}, {target: 6381, published: 0}]
  paths:
    <<: *idle
    volumes: ["/srv/data/:/a/", "/srv//x/../y:/b", "./site/:/c", "../up:/d", ".:/e", "~/home/:/f", "~:/g",
              {type: bind, source: plain, target: /h}, {type: bind, source: /srv/long/, target: /i}, {type: volume, target: /j}]
  always: {<<: *idle, restart: always}
  unless_stopped: {<<: *idle, restart: unless-stopped}
  on_failure: {<<: *idle, restart: on-failure}
  both: {image: "box:1", restart: "no", deploy: {replicas: 0, restart_policy: {delay: 1s}}}
  hosts: {<<: *idle, extra_hosts: {zebra: 10.0.0.1, ant: "::1"}, dns: 10.0.0.1, healthcheck: {test: "test $$A # b"}}
volumes:
  data: {driver_opts: {password: 123}, labels: {version: 1.1}}
  bare: {driver_opts: {}}
