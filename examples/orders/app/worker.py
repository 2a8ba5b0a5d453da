#!/usr/bin/python3
"""Moves carts from the outbox to the queue, and ships those in the queue. Each step may repeat."""

import sys
import time

from stores import HAS_TOPICS, UNAVAILABLE, queue, sql

PENDING = "SELECT cart FROM outbox" + (" WHERE topic = 'ship'" if HAS_TOPICS else "")

while True:
    try:
        for (cart,) in sql(PENDING):
            queue.rpush("to-ship", cart)
            sql("DELETE FROM outbox WHERE cart = %s", cart)
        for cart in queue.lrange("to-ship", 0, -1):
            sql("INSERT INTO shipments VALUES (%s) ON CONFLICT DO NOTHING", cart)
            queue.lrem("to-ship", 0, cart)
    except UNAVAILABLE as error:
        print("will retry:", error, file=sys.stderr)
    time.sleep(0.25)
