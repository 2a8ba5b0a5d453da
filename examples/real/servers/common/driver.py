"""Sends requests to `server` until the faults have ended. It must then answer within a minute."""

import os
import socket
import sys
import time

# A request and a part of its answer, by port.
DIALOGUES = {
    80: (b"GET / HTTP/1.0\r\n\r\n", b"HTTP/1."),
    3306: (b"", b"mysql_native_password"),
    4222: (b"", b"server_id"),
    6379: (b"SET key value\r\n", b"+OK"),
    11211: (b"set key 0 0 1\r\nx\r\n", b"STORED"),
}


def answers(port):
    request, expected = DIALOGUES[port]
    try:
        with socket.create_connection(("server", port), timeout=1) as connection:
            connection.sendall(request)
            received = b""
            while expected not in received and (more := connection.recv(4096)):
                received += more
            return expected in received
    except OSError:
        return False


while not os.path.exists(os.environ["SEEDBED_FAULTS_ENDED"]):
    any(map(answers, DIALOGUES))
    time.sleep(0.2)

deadline = time.monotonic() + 60
while not any(map(answers, DIALOGUES)):
    if time.monotonic() > deadline:
        sys.exit("the server does not answer")
    time.sleep(1)
