x-sentinel: &sentinel
  depends_on: {redis2: {condition: service_healthy}}

services:
  redis1:
    command: sh redis.sh 6201
    ports: ["6201:auto"]
  redis2:
    command: sh redis.sh 6202 --replicaof 127.0.0.1 6201
    ports: ["6202:auto"]
    healthcheck: {output: "Finished with success"}  # of the first synchronization
    depends_on: [redis1]
  sentinel1: {<<: *sentinel, command: sh sentinel.sh 6301, ports: ["6301:auto"]}
  sentinel2: {<<: *sentinel, command: sh sentinel.sh 6302, ports: ["6302:auto"]}
  sentinel3: {<<: *sentinel, command: sh sentinel.sh 6303, ports: ["6303:auto"]}
