"""Runs CPython's own tests natively and under the process runtime, and compares the results.

`cargo xtask audit linux/cpython` starts this script. The native control needs root.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from page import count_passes, render

MODULES = """test_os test_posix test_fcntl test_mmap test_shutil test_select test_poll test_epoll
    test_socket test_signal test_threading""".split()
PYTHON = "/usr/bin/python3.11"
GUEST = Path(__file__).with_name("guest.py")
PERCENT_MIN = 90
# The real time for one run of seedbed.
RUN_SECONDS_MAX = 240


class Result(NamedTuple):
    outcome: str
    detail: str


def results_in(lines):
    rows = [json.loads(line.removeprefix("RESULT ")) for line in lines if line.startswith("RESULT ")]
    return {name: Result(outcome, detail) for name, outcome, detail in rows}


def run_natively(module):
    """Returns the output of all methods, for an ordinary user who has only loopback."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(GUEST, folder)
        shutil.chown(folder, 65534, 65534)
        namespace = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
        user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
        # A shell ignores SIGINT in its background jobs, and the tests would inherit that.
        command = [*namespace, *user, "env", "--default-signal", PYTHON, GUEST.name, module]
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"}
        return subprocess.check_output(
            command, cwd=folder, env=environment, input="", text=True, stderr=subprocess.STDOUT
        )


def scenario_of(module, methods):
    return {
        "format_version": 2,
        "name": "cpython",
        "protocol": "server",
        "params": {
            "command": [PYTHON, f"{{{{ data }}}}/{GUEST.name}", module, *methods],
            "files": {GUEST.name: ["{{ vars.guest }}"]},
            "vars": {"guest": GUEST.read_text()},
            "log": {"milestones": {"marked": "^FINISHED"}},
        },
        "nodes": 1,
        "end": {"when": "marked", "at_most": "24h"},
        # Some tests let a child crash on purpose.
        "checks": ["keeps-running", {"without": ["no-child-crashes"]}],
    }


def simulate(seedbed, module, methods):
    """Makes one run. If that ends early, its verdict is the result of the method that was running."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "scenario.json").write_text(json.dumps(scenario_of(module, methods)))
        command = [seedbed, "run", "scenario.json", "--allow-run", PYTHON]
        command += ["--trace", "trace.jsonl", "--format", "json"]
        run = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=RUN_SECONDS_MAX)
        trace = Path(folder, "trace.jsonl")
        events = map(json.loads, trace.read_bytes().splitlines() if trace.exists() else [])
        lines = [event.get("text", "") for event in events if event.get("what") == "log"]
    if "LOADED" not in lines:
        print(f"{module} does not load:\n{run.stdout[:2000]}{run.stderr}")
        return dict.fromkeys(methods, Result("unknown", "the module does not load"))
    results = results_in(lines)
    if unfinished := [name for name in methods if name not in results]:
        record = json.loads(run.stdout.splitlines()[0])
        results[unfinished[0]] = Result(record["verdict"], record["message"].splitlines()[0])
    return results


def simulate_all(seedbed, module, methods):
    """Starts further runs until each method has a result."""
    results = {}
    while rest := [name for name in methods if name not in results]:
        try:
            results |= simulate(seedbed, module, rest)
        except subprocess.TimeoutExpired:
            if len(rest) == 1:
                results[rest[0]] = Result("hang", f"no verdict in {RUN_SECONDS_MAX} real seconds")
                continue
            # The run has left no trace, so the slow method is not known.
            for name in rest:
                results |= simulate_all(seedbed, module, [name])
    return results


def compare(options, module):
    """Returns the simulated result of each method that passes natively."""
    control = options.controls / f"{module}.txt"
    if not control.exists():
        control.write_text(run_natively(module))
    native = results_in(control.read_text().splitlines())
    passing = [name for name, result in native.items() if result.outcome == "pass"]
    selected = [name for name in passing if re.search(options.only, name)]
    results = simulate_all(options.seedbed.resolve(), module, selected)
    for name, (outcome, detail) in results.items():
        if outcome != "pass":
            print(f"{outcome} {module}.{name}:", *detail.splitlines())
    print(f"== {module}: {count_passes(results)} of {len(results)} pass", flush=True)
    return results


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seedbed", type=Path, help="the program to test")
    parser.add_argument("modules", nargs="*", default=MODULES)
    parser.add_argument("--controls", type=Path, required=True, help="a folder that caches the native results")
    parser.add_argument("--only", default="", help="a regular expression that selects methods")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--page", type=Path, help="the page to write")
    options = parser.parse_args()
    options.controls.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor(options.jobs) as pool:
        results = dict(zip(options.modules, pool.map(lambda name: compare(options, name), options.modules)))
    if options.page:
        options.page.write_text(render(results, PERCENT_MIN))
    passes = sum(map(count_passes, results.values()))
    total = sum(map(len, results.values()))
    print(f"{passes} of {total} methods pass")
    if total == 0 or 100 * passes < PERCENT_MIN * total:
        sys.exit(f"at least {PERCENT_MIN} % must pass")


if __name__ == "__main__":
    main()
