"""Takes orders. An order charges for a cart, and asks the worker to ship it."""

import os
import uuid

from flask import Flask, request

from stores import HAS_TOPICS, UNAVAILABLE, queue, sql

BUG = os.environ["SHOP_BUG"]
CHARGE = "INSERT INTO charges VALUES (%s, %s) ON CONFLICT DO NOTHING RETURNING cart"
ROW = "cart, 'ship'" if HAS_TOPICS else "cart"
BOOKS = "SELECT array(SELECT cart FROM charges), array(SELECT cart FROM shipments)"

app = Flask(__name__)
for kind in UNAVAILABLE:
    app.register_error_handler(kind, lambda error: ({"error": str(error)}, 503))


@app.post("/orders/<cart>")
def order(cart):
    key = request.headers["Idempotency-Key"]
    if BUG == "double-charge":
        # A retry now looks like a new order.
        key = str(uuid.uuid4())
    if BUG == "dual-write":
        # If the push fails, the retry finds the charge, and pushes nothing.
        if sql(CHARGE, key, cart):
            queue.rpush("to-ship", cart)
    else:
        sql(f"WITH charged AS ({CHARGE}) INSERT INTO outbox SELECT {ROW} FROM charged", key, cart)
    return {}


@app.get("/books")
def books():
    [(charged, shipped)] = sql(BOOKS)
    return {"charged": charged, "shipped": shipped}
