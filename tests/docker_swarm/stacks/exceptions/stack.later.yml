version: "3.13"
services:
  merge: {read_only: false, ports: ["18301:80"], env_file: later.env}
volumes:
  data: {driver: local}
