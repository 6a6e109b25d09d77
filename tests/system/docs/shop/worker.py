"""Invoices the queued orders. It crashes on a country whose tax it does not know."""

import os
import sys
import traceback

import psycopg
import redis
from psycopg.rows import namedtuple_row

VAT_PERCENT = {"DE": 19, "FR": 20, "NL": 21}


def send_invoice(order):
    total = order.price * (100 + VAT_PERCENT[order.country]) / 100
    print(f"order {order.id}: invoiced {total:.2f} EUR for {order.item}")


def print_traceback(kind, error, frames):
    """Print paths relative to the project, because the picture is taken in a temporary directory."""
    text = "".join(traceback.format_exception(kind, error, frames))
    sys.stderr.write(text.replace(os.getcwd() + os.sep, ""))


sys.excepthook = print_traceback
queue = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=None)
db = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, row_factory=namedtuple_row)
while True:
    _, order_id = queue.blpop("orders")
    order = db.execute("SELECT * FROM orders WHERE id = %s", [int(order_id)]).fetchone()
    send_invoice(order)
