#!/usr/bin/python3
"""A client for `g-set`. Each element is a row, and each `add` is a transaction."""

import json
import sys

import psycopg2

UNCLEAR = 13


def connect():
    database = psycopg2.connect(host="127.0.0.1", user="postgres")
    database.autocommit = True
    cursor = database.cursor()
    cursor.execute("CREATE TABLE IF NOT EXISTS elements (element bigint)")
    return cursor


def execute(cursor, request):
    if request["type"] == "add":
        cursor.execute("INSERT INTO elements VALUES (%s)", [request["element"]])
        return {"type": "add_ok"}
    cursor.execute("SELECT element FROM elements")
    return {"type": "read_ok", "value": [element for (element,) in cursor]}


cursor = None
for line in sys.stdin:
    request = json.loads(line)
    try:
        cursor = cursor or connect()
        reply = execute(cursor, request)
    except psycopg2.Error as error:
        cursor = None
        reply = {"type": "error", "code": UNCLEAR, "text": str(error)}
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
