#!/usr/bin/python3
"""A client for `g-set`. Each element is a persistent message in a durable queue, with a publisher confirm."""

import json
import sys

import pika

UNCLEAR = 13
QUEUE = "elements"
PERSISTENT = pika.BasicProperties(delivery_mode=2)


def connect():
    # This client sends no heartbeats while it waits for a request.
    channel = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", heartbeat=0)).channel()
    channel.queue_declare(QUEUE, durable=True)
    channel.confirm_delivery()
    return channel


def execute(channel, request):
    if request["type"] == "add":
        channel.basic_publish("", QUEUE, json.dumps(request["element"]), PERSISTENT, mandatory=True)
        return {"type": "add_ok"}
    # A read takes all messages without acknowledging them, and then returns them to the queue.
    elements = []
    while body := channel.basic_get(QUEUE)[2]:
        elements.append(json.loads(body))
    channel.basic_recover(requeue=True)
    return {"type": "read_ok", "value": elements}


channel = None
for line in sys.stdin:
    request = json.loads(line)
    try:
        channel = channel or connect()
        reply = execute(channel, request)
    except pika.exceptions.AMQPError as error:
        channel = None
        reply = {"type": "error", "code": UNCLEAR, "text": repr(error)}
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
