# Every key that Engine 20.10 stores. Newer ones are in ../newer_keys.yml, and those that we treat differently in ../exceptions.
version: "3.13"
x-idle: &idle {image: "box:1", deploy: {replicas: 0}}
services:
  running:
    image: box:1
    command: sleep 1000
    stop_grace_period: 0s
    networks: [outside]
    configs: [motd]
    secrets: [token]
  container:
    <<: *idle
    x-note: not sent
    cap_add: [NET_ADMIN, chown]
    cap_drop: [ALL]
    command: [serve, --port, "80"]
    entrypoint: /bin/sh -c 'exec "$$@"' sh
    dns: [10.0.0.2, 10.0.0.1]
    dns_search: shop.test
    env_file: [plain.env]
    environment: {B: two, A: one, FROM_FILE: overridden}
    extra_hosts: ["db:10.0.0.9", "six=[::1]", "cache:10.0.0.8"]
    healthcheck: {test: [CMD, "true"], interval: 1m30s, timeout: 1.5s, retries: 4, start_period: 250ms}
    hostname: "{{.Node.Hostname}}-web"
    init: true
    isolation: default
    labels: {tier: front}
    logging: {driver: json-file, options: {max-size: 10m, max-file: 3}}
    read_only: true
    stdin_open: true
    stop_grace_period: 1h2m
    stop_signal: SIGUSR1
    sysctls: {net.core.somaxconn: 1024}
    tty: true
    ulimits: {nproc: 512, nofile: {soft: 1024, hard: 2048}}
    user: "65534:65534"
    working_dir: /srv/
  ignored:
    <<: *idle
    build: {context: ., dockerfile: Other, args: [A=1], labels: [a=b], cache_from: [box], network: host, target: last,
            shm_size: 1m, extra_hosts: ["a:10.0.0.1"]}
    cgroupns_mode: host
    cgroup_parent: group
    container_name: one
    depends_on: [container]
    devices: ["/dev/null:/dev/other"]
    domainname: shop.test
    expose: [3000]
    external_links: [other]
    ipc: host
    links: [container]
    mac_address: "02:00:00:00:00:01"
    network_mode: bridge
    pid: host
    privileged: true
    security_opt: ["seccomp=unconfined"]
    shm_size: 64m
    userns_mode: host
  files:
    <<: *idle
    healthcheck: {disable: true}
    restart: on-failure:3
    secrets: [named, twice, shared, old, {source: token, target: password, uid: "103", gid: "104", mode: 0440}]
    configs: [page, shared, old, {source: motd, target: /etc/motd, uid: "1", gid: "2", mode: 256}]
    volumes:
      - data:/data:ro,nocopy
      - /cache
      - ./site:/site:rshared
      - outer:/outer
      - old:/old
      - {type: volume, source: remote, target: /remote, read_only: true, volume: {nocopy: true}}
      - {type: bind, source: /var/log, target: /log, consistency: cached, bind: {propagation: rslave}}
      - {type: tmpfs, target: /scratch, tmpfs: {size: 1048576}}
  from_file: {<<: *idle, secrets: [again], credential_spec: {file: account.json}}
  from_registry: {<<: *idle, credential_spec: {registry: account}}
  from_config: {<<: *idle, credential_spec: {config: account}}
  connected:
    <<: *idle
    ports: ["18080:80", "18053:53/udp", {target: 443, published: 18443, protocol: tcp, mode: host}]
    networks:
      front: {aliases: [www], ipv4_address: 10.88.0.5, ipv6_address: "fd00::5", driver_opts: {weight: 2}}
      back:
      old:
  placed:
    image: box:1
    deploy:
      mode: replicated
      replicas: 0
      endpoint_mode: dnsrr
      labels: [owner=shop]
      update_config: {parallelism: 2, delay: 10s, failure_action: rollback, monitor: 1m, max_failure_ratio: 0.3, order: start-first}
      rollback_config: {parallelism: 0, delay: 0s, failure_action: continue, monitor: 2s, max_failure_ratio: 1, order: stop-first}
      restart_policy: {condition: on-failure, delay: 3s, max_attempts: 5, window: 2m}
      placement: {constraints: [node.role == worker], preferences: [{spread: node.labels.zone}], max_replicas_per_node: 2}
      resources:
        limits: {cpus: "0.25", memory: 1.5G, pids: 100}
        reservations: {cpus: ".1", memory: 20000k, generic_resources: [{discrete_resource_spec: {kind: gpu, value: 2}}]}
  everywhere: {image: "box:1", deploy: {mode: global, placement: {constraints: [node.role == worker]}}}
  job: {image: "box:1", deploy: {mode: replicated-job, replicas: 0}}
  global_job: {image: "box:1", deploy: {mode: global-job, placement: {constraints: [node.role == worker]}}}
networks:
  outside: {external: true, name: host}
  old: {external: {name: shared}}
  back: {name: own_name, internal: true}
  front:
    driver: overlay
    driver_opts: {com.docker.network.driver.mtu: 1400}
    attachable: true
    labels: {zone: front}
    ipam: {driver: default, config: [{subnet: 10.88.0.0/24}]}
volumes:
  data:
  outer: {external: true}
  old: {external: {name: older}}
  remote: {name: own_name, driver: local, driver_opts: {type: nfs, o: "addr=10.0.0.3", device: ":/export"}, labels: [backup=daily]}
secrets:
  token: {file: value.txt}
  twice: {file: value.txt, name: twice}
  again: {file: value.txt, name: twice}
  named: {file: ./value.txt, name: own_name, labels: {owner: shop, version: 1.1, empty: }, template_driver: golang}
  shared: {external: true}
  old: {external: {name: older}}
configs:
  motd: {file: value.txt}
  account: {file: value.txt}
  page: {file: value.txt, name: own_name, labels: [owner=shop], template_driver: golang}
  shared: {external: true}
  old: {external: {name: older}}
