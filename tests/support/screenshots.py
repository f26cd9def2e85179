"""Takes the screenshots of the dashboard and of `godwit status` for the documentation.

    PYTHONPATH=tests /usr/bin/python3 -m support.screenshots build/release/godwit DIRECTORY

This is not a test. It writes for more than a minute, so that the charts have a history.
"""

import argparse
import html
import os
import pty
import re
import subprocess
import tempfile
import threading
import time
from urllib.parse import quote

from support.browser import Page, open_browser
from support.daemon import Daemon

GROUP = "/api/v1/groups/production"
REPORT = "documents/reports/revenue.csv"


def add_documents(daemon):
    for name in ("backups", "documents"):
        daemon.request("POST", "/api/v1/buckets", {"name": name})
    for name in ("2024/q4.pdf", "2025/q4.pdf", "annual-report.pdf", "board-meeting.odp",
                 "customers.parquet", "forecast.ods", "suppliers.json", "tax-return.zip"):
        daemon.put(f"documents/reports/{name}", os.urandom(sum(name.encode()) ** 3 % 3_000_000), GROUP)


def make_history(daemon):
    """Writes continuously while a target is paused and resumed, and causes one conflict."""
    done = threading.Event()

    def write():
        i = 0
        while not done.wait(0.01 + 0.05 * (i // 200 % 3)):
            daemon.put(f"db/{i % 500:05}.bak", os.urandom(20_000 + i * 97 % 90_000), GROUP)
            i += 1

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for seconds, action in ((25, "pause"), (20, "resume")):
            time.sleep(seconds)
            daemon.request("POST", f"{GROUP}/targets/fra1/{action}")
        time.sleep(15)
        (daemon.home / "nyc3/orders.db").write_text("theirs")
        daemon.put("orders.db?mode=sync", os.urandom(80_000), GROUP)
        daemon.put("orders.db", os.urandom(90_000), GROUP)
        daemon.request("POST", f"{GROUP}/jobs", {"kind": "verify", "target": "fra1"})
        daemon.request("POST", f"{GROUP}/targets/fra1/pause")
        time.sleep(10)
    finally:
        done.set()
        writer.join()


def in_terminal(*command):
    """Returns the output of a command that runs in a pseudo-terminal."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(command, stdout=theirs)
    os.close(theirs)
    text = b""
    try:
        while chunk := os.read(ours, 65536):
            text += chunk
    except OSError:  # Linux reports the end of the output as EIO.
        pass
    process.wait()
    os.close(ours)
    return text.decode().replace("\r", "")


def terminal_page(command, text):
    colors = {"1;31": "<b style='color:#ff8a80'>", "32": "<b style='color:#8ad08a'>", "0": "</b>"}
    text = re.sub("\x1b\\[([0-9;]*)m", lambda code: colors[code[1]], html.escape(text, quote=False))
    return (
        "<body style='margin:0;background:#101418;color:#dde3e8'>"
        f"<pre style='margin:0;padding:16px;font:14px monospace'>$ {command}\n{text}</pre>"
    )


def take_screenshots(page, directory):
    report = {"bucket": "documents", "prefix": "documents/reports/", "key": REPORT}
    for name, screen, view, parameters in (
        ("console", (1360, 840, "light"), "overview", {}),
        ("console-phone", (390, 880, "dark"), "overview", {}),
        ("console-objects", (1360, 840, "dark"), "objects", report),
    ):
        page.emulate(width, 800, scheme)
        page.visit("Regions of backups")
        page.wait_text("orders.db", "#review")
        page.look_up_versions("orders.db")
        page.select("#range", "300000")
        page.run_script(
            "document.activeElement.blur(); document.getElementById('said').textContent = ''"
        )
        time.sleep(0.5)  # The charts redraw.
        page.screenshot(name)
    page.emulate(1080, 100, "dark")
    status = in_terminal(daemon.godwit.binary, "status", "--api", daemon.url)
    page.browser.get(
        "data:text/html;charset=utf-8," + quote(terminal_page("godwit status", status))
    )
    page.screenshot("status")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("godwit")
    parser.add_argument("directory")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home, Daemon(options.godwit, home) as daemon:
        stores = {name: f"file://{home}/{name}" for name in ("sgp1", "nyc3", "fra1")}
        daemon.configure(
            stores=stores, group='conflict_resolution = "manual"\nkeep_versions = "30d"\n'
        )
        daemon.write_config(daemon.config_path.read_text().replace("groups.g", "groups.backups"))
        make_history(daemon.start())
        with open_browser() as browser:
            take_screenshots(Page(browser, daemon.url, options.directory), daemon)


if __name__ == "__main__":
    main()
