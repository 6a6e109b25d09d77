# Cases for test_loading.py: the files of a project, by path. Those that begin with a digit are passed with -f.
# The shell has SET=set, EMPTY= and HERE, the project's directory.
#
# These differences are known, and so have no case:
#
#   case                                            Compose                       swarmtui
#   `!reset` of a variable that the earlier         keeps the variable            removes it
#     file wrote in a list
#   `environment: {NAME: }` or a build argument     ignores that file's `.env`    uses it
#     without a value, in an included file
#   `$NAME` in a `label_file`                       ignores the shell             uses it
#   `{{` or an unpaired brace in `${NAME:-text}`    may end at another brace      ends at the matching brace
#   `\0` without three octal digits in an env file  drops the `0`                 keeps it
#   `"\d"` or `"\n"` in a `command`                 takes it as an escape         keeps the backslash, as a shell does
#   a backslash at a line's end in a `command`      keeps the line break          joins the lines, except between quotes
#   a new step or hook that a later file repeats    keeps one                     keeps both
#   `extends` of a service of an earlier `-f`       refuses it                    accepts it

# Merging

profiles add up:
  1.yaml: "services: {web: {image: box, profiles: [a]}}"
  2.yaml: "services: {web: {profiles: [b]}}"
null clears a command and keeps other values:
  1.yaml: "services: {web: {image: box, command: a, entrypoint: b, user: me, environment: {A: a}, dns: 1.1.1.1}}"
  2.yaml: "services: {web: {command: null, entrypoint: null, user: null, environment: null, dns: null}}"
lists and tables of pairs mix:
  1.yaml: |
    services:
      web: {image: box, environment: [A=1, B=1, SET=1], labels: {a: "1"}, sysctls: [net.a=1], annotations: {a: "1"},
            extra_hosts: {db: 10.0.0.1}, deploy: {labels: [a=1]}, dns: 1.1.1.1, dns_search: a.test, cap_add: [KILL]}
  2.yaml: |
    services:
      web: {environment: {B: "2", SET: null}, labels: [b, a=2], sysctls: {net.a: 2}, annotations: [b=2],
            extra_hosts: ["db=10.0.0.2"], deploy: {labels: {b: "2"}}, dns: [1.1.1.1, 8.8.8.8], dns_search: b.test, cap_add: [KILL, CHOWN]}
another log driver drops the options:
  1.yaml: |
    services:
      other: {image: box, logging: {driver: json-file, options: {max-size: 1m}}}
      same: {image: box, logging: {driver: json-file, options: {max-size: 1m}}}
      none: {image: box, logging: {options: {max-size: 1m}}}
  2.yaml: |
    services:
      other: {logging: {driver: syslog, options: {tag: a}}}
      same: {logging: {driver: json-file, options: {max-file: "2"}}}
      none: {logging: {driver: local}}
a build path is its context:
  1.yaml: "services: {a: {build: ./a}, b: {build: {context: ., target: dev, args: [A=1]}}, c: {build: ~/c}}"
  2.yaml: "services: {a: {build: {target: dev}}, b: {build: ./b}}"
a list of dependencies restores their defaults:
  1.yaml: |
    services:
      db: {image: box}
      web: {image: box, depends_on: {db: {condition: service_healthy, required: false, restart: true}}}
  2.yaml: "services: {web: {depends_on: [db]}}"
a list of networks keeps their settings:
  1.yaml: "{services: {web: {image: box, networks: {a: {aliases: [x], link_local_ips: [169.254.0.1]}}}}, networks: {a: , b: }}"
  2.yaml: "services: {web: {networks: [a, b]}}"
  3.yaml: "services: {web: {networks: {a: {aliases: [z], link_local_ips: [169.254.0.1]}}}}"
address pools merge by subnet:
  1.yaml: "{services: {web: {image: box}}, networks: {default: {ipam: {config: [{subnet: 10.1.0.0/24, gateway: 10.1.0.1}]}}}}"
  2.yaml: "networks: {default: {ipam: {config: [{subnet: 10.1.0.0/24, ip_range: 10.1.0.0/25}]}}}"
another subnet replaces the earlier one:
  1.yaml: "{services: {web: {image: box}}, networks: {default: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}}"
  2.yaml: "networks: {default: {ipam: {config: [{subnet: 10.2.0.0/24}]}}}"
the last entry for a target wins:
  1.yaml: |
    services:
      web: {image: box, secrets: [a, {source: a, target: key}], configs: [{source: a, target: /etc/app}], volumes: ["./a:/data//x"],
            tmpfs: ["/run:size=1m"], devices: ["/dev/null:/dev/a"], ulimits: {nofile: {soft: 1, hard: 2}, nproc: 5}}
    secrets: {a: {file: a}, b: {file: b}}
    configs: {a: {content: a}, b: {content: b}}
  2.yaml: |
    services:
      web: {secrets: [{source: b, target: key}, {source: b, target: /run/secrets/a}], configs: [{source: b, target: /etc/app}],
            volumes: ["./b:/data/x"], tmpfs: "/run:size=2m", devices: ["/dev/zero:/dev/a"], ulimits: {nofile: 3, nproc: {soft: 1, hard: 2}}}
the last entry wins within one file too:
  1.yaml: |
    services: {web: {image: box, env_file: [a.env, b.env, a.env], configs: [{source: a, target: /c}, {source: b, target: /c}]}}
    configs: {a: {content: a}, b: {content: b}}
  a.env: A=a
  b.env: A=b
one port in several notations:
  1.yaml: "services: {web: {image: box, ports: ['8080:80', '0.0.0.0:8081:81', '9000-9001:90-91', '53:53/udp']}}"
  2.yaml: "services: {web: {ports: ['0.0.0.0:8080:80', '8081:81/tcp', {published: '9001', target: 91, name: a}, '53:53']}}"
an env file becomes optional:
  1.yaml: "services: {web: {image: box, env_file: none.env}}"
  2.yaml: "services: {web: {env_file: [{path: none.env, required: false}]}}"
names that are also keys:
  1.yaml: "{services: {test: {image: box, volumes: ['test:/a']}}, volumes: {test: {driver_opts: {type: tmpfs, device: tmpfs}}}}"
  2.yaml: "{services: {test: {user: me}}, volumes: {test: {driver_opts: {o: size=1m}}}}"
all GPUs and one more:
  1.yaml: "services: {web: {image: box, gpus: all}}"
  2.yaml: "services: {web: {gpus: [{driver: other}]}}"
each document is like a file:
  1.yaml: |
    services: {base: {image: box, user: base}, web: {image: box, user: web, environment: ["${SET}=1"]}}
    ---
    services: {base: {image: box, user: later}, web: {extends: base, environment: {set: "2"}}}

# !reset and !override

reset removes a variable:
  1.yaml: "services: {web: {image: box, environment: {SET: a, B: b, C: c}, labels: {a: a}, build: {args: {SET: a}}}}"
  2.yaml: "services: {web: {environment: {SET: !reset null, B: !reset b}, labels: {a: !reset null}, build: {args: {SET: !reset null}}}}"
reset with nothing to remove:
  1.yaml: "services: {web: {image: box, user: !reset me, dns: [1.1.1.1, !reset 8.8.8.8]}, gone: !reset {image: box}}"
  2.yaml: "services: {web: {healthcheck: {test: a, retries: !reset 7}, hostname: !reset '${UNSET:?}'}}"
override replaces only once:
  1.yaml: "services: {web: {image: box, dns: [1.1.1.1], user: me}, db: {image: box, user: me}}"
  2.yaml: "services: {web: {dns: !override [8.8.8.8], read_only: !override true}, db: !override {image: other}}"
  3.yaml: "services: {web: {dns: [9.9.9.9]}}"
tags apply to the earlier file and to the extended service:
  1.yaml: "services: {web: {image: box, user: me, dns: [1.1.1.1]}}"
  2.yaml: |
    services:
      base: {image: box, user: base, dns: [8.8.8.8]}
      web: {extends: base, user: !reset null, dns: !override [9.9.9.9]}
tags are not inherited:
  1.yaml: "services: {web: {image: box, user: me, dns: [1.1.1.1]}}"
  2.yaml: "services: {web: {extends: {file: base.yaml, service: base}}}"
  base.yaml: "services: {base: {user: !reset null, dns: !override [8.8.8.8]}}"
tags come with an anchor:
  1.yaml: "services: {web: {image: box, user: me, dns: [1.1.1.1]}}"
  2.yaml: |
    x-clean: &clean {user: !reset null, dns: !override [8.8.8.8]}
    services: {web: {<<: *clean}}

# extends

extends keeps profiles and dependencies:
  1.yaml: |
    services:
      db: {image: box}
      web: {extends: {file: base.yaml, service: base}, profiles: [b]}
  base.yaml: "services: {base: {image: box, profiles: [a], depends_on: [db]}}"
each path starts at its own file:
  1.yaml: |
    services:
      a: {extends: {file: lib/base.yaml, service: base}, env_file: own.env, label_file: own.env, build: {additional_contexts: {b: ./b}}}
      b: {extends: {file: lib/base.yaml, service: base}, build: {context: ./mine}, volumes: ["./data:/more"]}
  lib/base.yaml: |
    services:
      base:
        extends: {file: deep/root.yaml, service: root}
        build: {context: ./app, additional_contexts: {a: ./a}}
        env_file: own.env
        label_file: own.env
        develop: {watch: [{path: ./src, action: rebuild}]}
  lib/deep/root.yaml: "services: {root: {volumes: ['./data:/data', '~/x:/x', {type: bind, source: .., target: /up}]}}"
  lib/own.env: LIB=lib
  own.env: OWN=own
a build without a context:
  1.yaml: "{include: [lib/more.yaml], services: {web: {extends: {file: lib/base.yaml, service: base}}, more: {build: {target: b}}}}"
  lib/base.yaml: "services: {base: {build: {target: a}}}"
  lib/more.yaml: "services: {more: {build: {target: a}}}"
the rest of an extended file does not count:
  1.yaml: "services: {web: {extends: {file: base.yaml, service: base}}}"
  base.yaml: "{include: [none.yaml], anchors: {}, services: {base: {image: box}, other: {wrong: 1, extends: none}}}"
an included service can be extended:
  1.yaml: "{include: [lib/db.yaml], services: {copy: {extends: db, user: me}}}"
  lib/db.yaml: "services: {db: {image: box, volumes: ['./data:/data']}}"

# include

an included service can be overridden:
  1.yaml: "{include: [lib/db.yaml], services: {db: {volumes: ['./b:/b'], user: !reset null, dns: !override [8.8.8.8]}}}"
  2.yaml: "services: {db: {environment: [A=2]}, gone: !reset null}"
  lib/db.yaml: "services: {db: {image: box, user: me, dns: [1.1.1.1], volumes: ['./a:/a'], environment: {A: '1'}}, gone: {image: box}}"
a file can be included twice:
  1.yaml: "include: [a/compose.yaml, b/compose.yaml]"
  a/compose.yaml: "{include: [../db.yaml], services: {a: {image: box, depends_on: [db]}}}"
  b/compose.yaml: "{include: [../db.yaml], services: {b: {image: box, depends_on: [db]}}}"
  db.yaml: "services: {db: {image: box, ports: ['5432:5432'], volumes: ['./data:/data']}}"
two included files define one service:
  1.yaml: "include: [a.yaml, b.yaml]"
  a.yaml: "services: {db: {image: a, dns: [1.1.1.1]}}"
  b.yaml: "services: {db: {image: b, dns: [8.8.8.8], user: b}}"
what a later file includes overrides an earlier file:
  1.yaml: "services: {db: {image: a, user: a}}"
  2.yaml: "include: [b.yaml]"
  b.yaml: "services: {db: {image: b}}"
a later file includes an earlier one:
  1.yaml: "services: {db: {image: box}}"
  2.yaml: "include: [1.yaml]"
a later file cannot undo an include:
  1.yaml: "include: [a.yaml]"
  2.yaml: "include: !override [b.yaml]"
  a.yaml: "services: {a: {image: box}}"
  b.yaml: "services: {b: {image: box}}"
included networks and volumes are merged:
  1.yaml: "{include: [db.yaml], networks: {back: {labels: {a: a}}}, volumes: {data: }}"
  db.yaml: |
    services: {db: {image: box, networks: [back], volumes: ["data:/data"]}}
    networks: {back: {internal: true}}
    volumes: {data: {name: kept}}
an included file has its own variables:
  1.yaml: "include: [lib/db.yaml]"
  lib/.env: "A=lib\nSET=lib"
  lib/db.yaml: |
    services: {db: {image: box, environment: [A, SET, "B=$A"], secrets: [s], configs: [c]}}
    secrets: {s: {file: $A}}
    configs: {c: {content: "$A"}}
an included env file sees only the project's variables:
  1.yaml: "include: [lib/db.yaml]"
  lib/.env: "A=lib"
  lib/own.env: "B=$A"
  lib/db.yaml: "services: {db: {image: box, env_file: own.env}}"
env files of an include build on each other:
  1.yaml: "include: [{path: [lib/db.yaml, more.yaml], project_directory: other, env_file: [a.env, /dev/null, b.env]}]"
  a.env: "A=a\nB=a"
  b.env: "B=b\nC=$A$B"
  lib/db.yaml: "services: {db: {image: box, user: $C, volumes: ['./a:/a']}}"
  more.yaml: "services: {db: {volumes: ['./b:/b']}}"
  other/empty: ""
an include by absolute path:
  1.yaml: "include: ['$HERE/lib/db.yaml']"
  lib/db.yaml: |
    services: {db: {build: ., volumes: ["./a:/a", "data:/data"], secrets: [s], develop: {watch: [{path: src, action: rebuild}]}}}
    volumes: {data: {driver: local, driver_opts: {o: bind, type: none, device: ./data}}}
    secrets: {s: {file: s}}

# Variables

an unused alternative is not evaluated:
  1.yaml: |
    services:
      web:
        image: box
        environment: {A: "${SET:-${UNSET:?}}", B: "${UNSET:+${UNSET?}}", C: "${SET:?${UNSET:?}}", D: "${EMPTY-${1}}", E: "${EMPTY:-${SET:+${UNSET-e}}}"}
braces in an alternative come in pairs:
  1.yaml: |
    services:
      web:
        image: box
        environment:
          - 'A=${SET:-{"a": 1}}'
          - 'B=${UNSET:-{"a": {"b": $SET}}} ${SET}'
          - C=${SET:-{}}
          - D=${SET:-$${B}}
          - E=${UNSET:-{}
          - F={${UNSET:-a}} $$SET $ $1 $SET$
          - G=${SET:+{a}b}c
variables give numbers and flags:
  1.yaml: |
    services:
      web:
        image: box
        read_only: ${UNSET:-y}
        tty: ${UNSET:-N}
        cpu_shares: ${UNSET:-+2}
        env_file: [{path: none.env, required: "${UNSET:-false}"}]
env files see earlier files and the environment:
  1.yaml: "services: {web: {image: box, env_file: [a.env, b.env], environment: {OWN: own, B: own}, label_file: [a.env, c.env]}}"
  a.env: "A=a\nB=a\nC=a\nSET=a\n"
  b.env: "C=b\nALL=$A $B $C $OWN $SET\nA\n"
  c.env: "C=c\nALL=$A $C\n"
a variable without a value hides that of an env file:
  1.yaml: "services: {list: {image: box, env_file: a.env, environment: [A, SET]}, table: {image: box, env_file: a.env, environment: {A: }}}"
  a.env: "A=a\nSET=a"
