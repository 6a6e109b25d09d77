# More cases for test_loading.py, in the format of loading.yaml: entries that a merge repeats, and lenient values.

a later file's equal entries are dropped:
  1.yaml: |
    services:
      web:
        image: box
        pre_start: [{command: seed, image: tool}, {command: seed, image: tool}, {command: migrate, image: tool}]
        post_start: [{command: announce, user: me}]
        pre_stop: [{command: drain}]
        gpus: [{count: 1}]
        deploy: {resources: {reservations: {devices: [{capabilities: [gpu], count: 2}]}}}
        develop: {watch: [{path: ./src, action: rebuild}]}
  2.yaml: |
    services:
      web:
        pre_start: [{command: fixtures, image: tool}, {command: "${UNSET:-seed}", image: tool}, {command: [migrate], image: tool}]
        post_start: [{user: me, command: announce}, {command: announce}]
        pre_stop: [{command: drain}]
        gpus: [{count: 1}]
        deploy: {resources: {reservations: {devices: [{capabilities: [gpu], count: 2}]}}}
        develop: {watch: [{path: ./src, action: rebuild}, {path: ./lib, action: rebuild}]}
an extending service's equal entries are dropped:
  1.yaml: |
    services:
      base: {image: box, post_start: [{command: announce}]}
      near: {extends: base, post_start: [{command: announce}]}
      far:
        extends: {file: lib/base.yaml, service: base}
        post_start: [{command: announce}]
        develop: {watch: [{path: ./src, action: rebuild}]}
  lib/base.yaml: |
    services:
      base: {image: box, post_start: [{command: announce}], develop: {watch: [{path: ./src, action: rebuild}]}}
other lists repeat nothing either:
  1.yaml: &lists |
    services:
      web:
        build: {context: ., cache_from: [a], tags: [a], platforms: [linux/amd64]}
        security_opt: [no-new-privileges]
        group_add: [staff]
        dns_opt: [rotate]
        dns: [1.1.1.1]
        extra_hosts: [a=10.0.0.1]
        devices: [/dev/null]
        device_cgroup_rules: ["c 1:3 mr"]
        volumes_from: [db]
      db: {image: box}
  2.yaml: *lists
a protocol in capitals and empty values:
  1.yaml: |
    services:
      web:
        image: box
        ports: ["5353:53/UDP", "5353:53/udp", "8080:80/TCP"]
        restart: "${UNSET:-}"
        stop_signal: "$EMPTY"
