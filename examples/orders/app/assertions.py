"""Writes assertions in the format of Antithesis' SDKs. The package `antithesis` works too."""

import json
import os
import sys


def always(condition, message, **details):
    """The condition must hold in every run."""
    report("always", condition, message, details)


def sometimes(condition, message, **details):
    """The condition must hold in at least one run of a sweep."""
    report("sometimes", condition, message, details)


def setup_complete():
    """Lets the faults begin."""
    write({"antithesis_setup": {"status": "complete"}})


def report(kind, condition, message, details):
    caller = sys._getframe(2)
    location = {
        "file": os.path.basename(caller.f_code.co_filename),
        "class": "",
        "function": caller.f_code.co_name,
        "begin_line": caller.f_lineno,
        "begin_column": 0,
    }
    assertion = {
        "id": message,
        "message": message,
        "assert_type": kind,
        "display_type": kind.title(),
        "condition": condition,
        "hit": True,
        "must_hit": True,
        "details": details,
        "location": location,
    }
    write({"antithesis_assert": assertion})


def write(record):
    with open(os.environ.get("ANTITHESIS_SDK_LOCAL_OUTPUT", "/dev/stderr"), "a") as output:
        output.write(json.dumps(record) + "\n")
