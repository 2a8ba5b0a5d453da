"""The connections to the database and the queue. Every wait has a time limit."""

import os
import select

import psycopg2
import redis
from psycopg2.extensions import POLL_OK, POLL_READ, set_wait_callback

# Since version 2, each row of the outbox has a topic.
HAS_TOPICS = os.environ["SHOP_VERSION"] != "1"
TIMEOUT = 0.5
UNAVAILABLE = (psycopg2.Error, redis.RedisError)

queue = redis.Redis("queue", socket_timeout=TIMEOUT, decode_responses=True)
database = None


def wait(connection):
    while (state := connection.poll()) != POLL_OK:
        readers, writers = ([connection], []) if state == POLL_READ else ([], [connection])
        if not any(select.select(readers, writers, [], TIMEOUT)):
            raise psycopg2.OperationalError("the database does not answer")


def sql(statement, *values):
    """Runs one statement as one transaction, and returns its rows."""
    global database
    if database is None or database.closed:
        database = psycopg2.connect(
            host="db", user="shop", dbname="postgres", sslmode="disable", gssencmode="disable"
        )
        database.autocommit = True
    try:
        cursor = database.cursor()
        cursor.execute(statement, values)
        return cursor.fetchall() if cursor.description else []
    except psycopg2.Error:
        database.close()
        raise


set_wait_callback(wait)
