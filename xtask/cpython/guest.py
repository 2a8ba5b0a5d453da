"""Runs methods of one of CPython's test modules, natively or on a simulated host.

Usage: guest.py MODULE [METHOD...]. Prints one line for each method. Each method gets a process and
a folder of its own, so that a failure cannot affect the next method.
"""

import gc
import importlib
import json
import os
import select
import signal
import sys
import tempfile
import time
import unittest

from test import support

METHOD_SECONDS_MAX = 100
DETAIL_CHARS_MAX = 500


def methods_of(suite):
    for item in suite:
        if isinstance(item, unittest.TestSuite):
            yield from methods_of(item)
        # A network namespace does not confine VSOCK, and the control must use only loopback.
        elif "VSOCK" not in item.id():
            yield item


def run_method(method):
    result = unittest.TestResult()
    # A suite also runs the set-up of the class and the module.
    unittest.TestSuite([method]).run(result)
    if problems := result.errors + result.failures:
        _, traceback = problems[0]
        lines = traceback.splitlines()
        error = next((line for line in lines[1:] if not line.startswith(" ")), "")
        frames = [line.strip() for line in lines if line.startswith("  File") and "/test/" in line]
        return "fail", "\n".join([error[:200], *frames[-1:]])
    if result.skipped:
        _, reason = result.skipped[0]
        return "skip", reason
    return ("pass" if result.wasSuccessful() else "fail"), ""


def run_in_child(method, folder):
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.setpgid(0, 0)
            os.mkdir(folder)
            os.chdir(folder)
            os.environ["TMPDIR"] = tempfile.tempdir = folder
            outcome, detail = run_method(method)
            os.write(writer, f"{outcome} {detail[:DETAIL_CHARS_MAX]}".encode(errors="replace"))
        finally:
            os._exit(0)
    os.close(writer)
    is_ready, _, _ = select.select([reader], [], [], METHOD_SECONDS_MAX)
    report = os.read(reader, 4096).decode() if is_ready else "hang "
    os.close(reader)
    if not is_ready:
        os.killpg(child, signal.SIGKILL)
    _, status = os.waitpid(child, 0)
    return (report or f"fail the process has ended with status {status}").split(" ", 1)


def main():
    module, *wanted = sys.argv[1:]
    # These are the defaults of `python -m test`.
    support.use_resources = []
    support.verbose = 0
    os.environ["TMPDIR"] = os.getcwd()
    suite = unittest.defaultTestLoader.loadTestsFromModule(importlib.import_module(f"test.{module}"))
    methods = {method.id().removeprefix(f"test.{module}."): method for method in methods_of(suite)}
    # A collection in a child would copy all pages of the parent.
    gc.freeze()
    print("LOADED", flush=True)
    for number, name in enumerate(wanted or methods):
        # The sleep ends the simulator's step, so the trace keeps all earlier lines.
        time.sleep(0.001)
        if name in methods:
            outcome, detail = run_in_child(methods[name], os.path.abspath(str(number)))
        else:
            outcome, detail = "skip", "the module does not define the method"
        print("\nRESULT", json.dumps([name, outcome, detail]), flush=True)
    print("FINISHED", flush=True)
    # A simulated server must not exit. Its standard input never ends.
    sys.stdin.read()


main()
