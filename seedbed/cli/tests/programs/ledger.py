"""A bank that repeats a retried payment, and a driver that notices it."""

import json
import socket
import time


def serve():
    listener, paid = socket.create_server(("0.0.0.0", 80)), []
    print("<b>open</b> for business", flush=True)
    while True:
        with listener.accept()[0] as connection:
            method, path = connection.recv(1000).decode().split()[:2]
            if method == "POST":
                paid.append(path[1:])
            body = json.dumps(paid) if method == "GET" else ""
            connection.send(f"HTTP/1.1 200 OK\r\n\r\n{body}".encode())


def call(request):
    while True:
        try:
            with socket.create_connection(("payments", 80), timeout=0.4) as connection:
                connection.send(f"{request} HTTP/1.1\r\n\r\n".encode())
                return connection.recv(1000).split(b"\r\n\r\n")[1]
        except TimeoutError:
            print("timeout; n1 stays as it is", flush=True)


def drive():
    for number in range(12):
        time.sleep(0.2)
        call(f"POST /bill-{number}")
    paid = json.loads(call("GET /"))
    for bill in sorted(set(paid)):
        if paid.count(bill) > 1:
            print(f"BAD: {bill} is paid twice", flush=True)
    time.sleep(1000)


{"bank": serve, "driver": drive}[socket.gethostname()]()
