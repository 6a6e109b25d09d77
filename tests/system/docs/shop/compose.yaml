# The project in the picture console-services.png. Its worker has a bug, which the last order meets.
x-environment: &environment
  DATABASE_URL: postgresql://postgres@localhost:5432/postgres
  REDIS_URL: redis://localhost:6379
services:
  db:
    command: [sh, -c, "initdb -N -U postgres -A trust && exec postgres -p $$PORT -k ''"]
    environment: {PGDATA: '{{.Volume "pgdata"}}'}
    user: postgres
    ports: ["5432:auto"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -p $$PORT -U postgres, start_period: 60s}
  cache:
    command: redis-server --bind 127.0.0.1 --port $PORT --save ""
    ports: ["6379:auto"]
    healthcheck: {tcp: true}
  migrate:
    command: [psql, -h, localhost, -U, postgres, -c, "CREATE TABLE orders (id serial, item text, price numeric, country text)"]
    depends_on: {db: {condition: service_healthy}}
  web:
    command: python -m flask run --port $PORT
    environment: *environment
    ports: ["8000:auto"]
    healthcheck: {tcp: true}
    deploy: {replicas: 2}
    depends_on: &dependencies
      cache: {condition: service_healthy}
      migrate: {condition: service_completed_successfully}
  worker:
    command: python worker.py
    environment: *environment
    depends_on: *dependencies
