"""Runs the Patroni tests in private network and PID namespaces.

A process cannot enter a new PID namespace. For each class or module, the outer pytest therefore
starts an inner pytest through run.sh, and then replays the inner reports as its own.
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from support.python_package import forbid_resource_leaks, use_built_package  # noqa: F401

HERE = Path(__file__).parent
REPORT_FILE = os.environ.get("GODWIT_LAB_REPORTS")  # Set only for the inner pytest.
RESULTS = pytest.StashKey()
CANNOT_RUN = 77  # The exit code of run.sh if a prerequisite is missing.


def pytest_configure(config):
    use_built_package(config)
    if REPORT_FILE:
        config.pluginmanager.register(ReportWriter(config))


def pytest_ignore_collect(config):
    return config.getoption("quick") or None


class ReportWriter:
    def __init__(self, config):
        self.config = config

    def pytest_runtest_logreport(self, report):
        data = self.config.hook.pytest_report_to_serializable(config=self.config, report=report)
        with open(REPORT_FILE, "a", encoding="utf-8") as file:
            print(json.dumps(data), file=file)


def plain_id(item):
    """Returns the node id without the group suffix that pytest-xdist appends."""
    return item.nodeid.partition("@")[0]


def run_inner_pytest(item):
    """Runs `item` and its selected siblings. Returns the process and its serialized reports."""
    config = item.config
    build = config.getoption("build").resolve()
    siblings = [plain_id(each) for each in item.session.items if each.parent is item.parent]
    env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    with tempfile.NamedTemporaryFile("r", encoding="utf-8") as reports:
        process = subprocess.run(
            [HERE / "run.sh", build, sys.executable, "-m", "pytest", f"--build={build}", *siblings],
            cwd=config.rootpath,
            env={**env, "GODWIT_LAB_REPORTS": reports.name},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        return process, [json.loads(line) for line in reports]


def reports_of(item):
    if RESULTS not in item.parent.stash:
        item.parent.stash[RESULTS] = run_inner_pytest(item)
    process, serialized = item.parent.stash[RESULTS]
    reports = [
        item.config.hook.pytest_report_from_serializable(
            config=item.config, data={**data, "nodeid": item.nodeid}
        )
        for data in serialized
        if data["nodeid"] == plain_id(item)
    ]
    if reports and reports[-1].when == "teardown":
        return reports

    def report(when, outcome, reason=None):
        return pytest.TestReport(item.nodeid, item.location, {}, outcome, reason, when)

    if process.returncode == CANNOT_RUN:
        reason = (str(item.path), item.location[1], process.stdout.strip().splitlines()[-1])
        return [report("setup", "skipped", reason), report("teardown", "passed")]
    return [report("setup", "failed", process.stdout), report("teardown", "passed")]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item, nextitem):
    if REPORT_FILE or item.path.parent != HERE:
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for report in reports_of(item):
        if report.skipped:
            report.longrepr = tuple(report.longrepr)  # JSON has turned the tuple into a list.
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    # Tear down fixtures that the previous test left open, as pytest's default protocol would.
    item.session._setupstate.teardown_exact(nextitem)
    return True
