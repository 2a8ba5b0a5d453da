#!/usr/bin/python3
"""A client for `g-set`, on the library paho. Usage: client.py HOST QOS

Each element is a retained message with its own topic. On the broker's host, n1, a read fetches the
retained messages. Each other host has a persistent session, and reads what that has received.
"""

import json
import os
import sys
import threading
import time

import paho.mqtt.client as mqtt

HOST, QOS = sys.argv[1], int(sys.argv[2])
IS_BESIDE_BROKER = HOST == "n1"
TIMEOUT = 0.3

received = set()
end_of_read = threading.Event()


def on_message(_client, _data, message):
    if message.topic == "end":
        end_of_read.set()
        return
    element = int(message.payload)
    if element in received and QOS == 2 and not IS_BESIDE_BROKER:
        print(f"error: {element} arrived twice with QoS 2", file=sys.stderr, flush=True)
        os._exit(1)
    received.add(element)


def subscribe_once(*_):
    # A second subscription would fetch the retained messages, and hide a lost session.
    client.on_connect = None
    client.subscribe("set/#", QOS)


def publish(topic, payload, retain=False):
    message = client.publish(topic, payload, QOS, retain)
    message.wait_for_publish(TIMEOUT)
    if not message.is_published():
        raise TimeoutError


def execute(request):
    if request["type"] == "add":
        publish(f"set/{request['element']}", request["element"], retain=True)
        # An autosave follows the acknowledgement, and ends before the broker reads another packet.
        publish("barrier", "")
        return {"type": "add_ok"}
    if IS_BESIDE_BROKER:
        end_of_read.clear()
        client.subscribe([("set/#", 0), ("end", 0)])
        publish("end", "")
        if not end_of_read.wait(TIMEOUT):
            raise TimeoutError
        client.unsubscribe("set/#")
    return {"type": "read_ok", "value": list(received)}


client = mqtt.Client(HOST, clean_session=IS_BESIDE_BROKER)
client.on_message = on_message
if not IS_BESIDE_BROKER:
    client.on_connect = subscribe_once
client.reconnect_delay_set(0.05, 0.2)
client.connect_async("10.0.0.1", keepalive=1)
client.loop_start()
while not client.is_connected():
    time.sleep(0.01)

for line in sys.stdin:
    request = json.loads(line)
    try:
        reply = execute(request)
    except (TimeoutError, RuntimeError) as error:
        # Code 13 says that the request may have taken effect.
        reply = {"type": "error", "code": 13, "text": repr(error)}
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
