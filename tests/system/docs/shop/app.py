"""Stores each order, and queues it for the worker."""

import os

import flask
import psycopg
import redis

app = flask.Flask(__name__)
queue = redis.Redis.from_url(os.environ["REDIS_URL"])


@app.post("/orders")
def place_order():
    with psycopg.connect(os.environ["DATABASE_URL"]) as db:
        insert = "INSERT INTO orders (item, price, country) VALUES (%(item)s, %(price)s, %(country)s) RETURNING id"
        (order_id,) = db.execute(insert, flask.request.form.to_dict()).fetchone()
    queue.rpush("orders", order_id)
    return {"id": order_id}, 201
