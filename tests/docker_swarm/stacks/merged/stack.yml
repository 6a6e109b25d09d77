version: "3.13"
services:
  web:
    image: box:0
    command: serve --debug
    environment: [A=1, B=1]
    ports: ["18202:82", "18201:81"]
    volumes: ["/z:/z", "/old:/m"]
    networks: [front]
    deploy: {replicas: 2, placement: {constraints: [node.role == worker]}}
  alone: {image: "box:1", volumes: ["/z:/z", "/a:/a"], deploy: {replicas: 0}}
  later: {image: "box:1", deploy: {replicas: 0}}
networks: {front: }
