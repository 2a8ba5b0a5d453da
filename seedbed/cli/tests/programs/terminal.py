"""Runs a command on a pseudo-terminal, and talks to it.

usage: terminal.py COMMAND... < DIALOGUE

The dialogue is a JSON list of pairs: a regular expression to wait for, and the keys to press then.
"""

import json, os, pty, re, signal, sys, termios, time

dialogue = json.load(sys.stdin)
child, terminal = pty.fork()
if child == 0:
    os.execv(sys.argv[1], sys.argv[1:])
signal.alarm(120)
for pattern, keys in dialogue:
    screen = ""
    while not re.search(pattern, screen):
        text = os.read(terminal, 4096).decode()
        print(text, end="", flush=True)
        screen += text
    # If virtual time went on, this pause would be long there.
    time.sleep(0.2)
    os.write(terminal, keys.encode())
_, status = os.waitpid(child, 0)
assert termios.tcgetattr(terminal)[3] & termios.ECHO, "the terminal is still in raw mode"
sys.exit(os.waitstatus_to_exitcode(status))
