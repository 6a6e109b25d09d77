version: "3.13"
services:
  web:
    image: box:1
    command: serve
    environment: {B: 2, C: 3}
    ports: ["18200:80"]
    volumes: ["/new:/m", "./a:/a"]
    networks: [back]
    deploy: {replicas: 0, placement: {constraints: [node.labels.zone == a]}}
  later: {volumes: ["/z:/z", "/a:/a"]}
networks: {back: }
