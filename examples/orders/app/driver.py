#!/usr/bin/python3
"""Places orders during the faults, waits until they are shipped, and checks the books."""

import http.client
import json
import os
import sys
import time

from assertions import always, setup_complete, sometimes


def call(method, path, headers=None):
    """Repeats a request until it succeeds. Returns the reply, and the number of retries."""
    for retries in range(300):
        connection = http.client.HTTPConnection("proxy", 8080, timeout=0.4)
        try:
            connection.request(method, path, headers=headers or {})
            response = connection.getresponse()
            if response.status == 200:
                return json.load(response), retries
            print(f"{method} {path}: status {response.status}")
        except (OSError, ValueError, http.client.HTTPException) as error:
            print(f"{method} {path}: {error}")
        finally:
            connection.close()
        time.sleep(0.1)
    sys.exit(f"error: the shop does not answer {method} {path}")


def faults_have_ended():
    """Only seedbed sets this variable."""
    return os.path.exists(os.environ.get("SEEDBED_FAULTS_ENDED", "/"))


def place_orders(seconds):
    """Returns the carts whose orders the shop has acknowledged."""
    acknowledged = set()
    end = time.monotonic() + seconds
    while time.monotonic() < end or not faults_have_ended():
        cart = f"cart-{len(acknowledged)}"
        _, retries = call("POST", f"/orders/{cart}", {"Idempotency-Key": cart})
        sometimes(retries > 0, "an order is retried")
        acknowledged.add(cart)
        time.sleep(0.05)
    return acknowledged


def wait_for_shipments(seconds):
    """Returns the books once all charged carts are shipped, or the time is up."""
    for _ in range(seconds):
        time.sleep(1)
        books, _ = call("GET", "/books")
        if set(books["charged"]) <= set(books["shipped"]):
            break
    return books


def check(acknowledged, books):
    charged = books["charged"]
    lost = acknowledged - set(charged)
    twice = {cart for cart in charged if charged.count(cart) > 1}
    waiting = set(charged) - set(books["shipped"])
    always(not lost, "no acknowledged order is lost", carts=sorted(lost))
    always(not twice, "no cart is charged twice", carts=sorted(twice))
    always(not waiting, "every charged cart is shipped", carts=sorted(waiting))
    print(f"checked {len(acknowledged)} orders")


call("GET", "/books")
setup_complete()
check(place_orders(seconds=5), wait_for_shipments(seconds=15))
