"""Takes the screenshots of the console and of `godwit status` for the documentation.

    PYTHONPATH=tests /usr/bin/python3 -m support.screenshots build/release/godwit DIRECTORY

This is not a test. It writes for more than a minute, so that the charts have a history.
"""

import argparse
import html
import math
import os
import pty
import re
import subprocess
import tempfile
import time
from urllib.parse import quote

from support.browser import Page, open_browser
from support.daemon import Daemon, break_store
from support.gateway import KEY_SECTION
from support.wait import eventually

GROUP = "/api/v1/groups/production"
REPORT = "documents/reports/revenue.csv"


def add_documents(daemon):
    for name in ("backups", "documents"):
        daemon.request("POST", "/api/v1/buckets", {"name": name})
    for name in ("2024/q4.pdf", "2025/q4.pdf", "annual-report.pdf", "board-meeting.odp",
                 "customers.parquet", "forecast.ods", "suppliers.json", "tax-return.zip"):
        daemon.put(f"documents/reports/{name}", os.urandom(sum(name.encode()) ** 3 % 3_000_000), GROUP)


def make_history(daemon):
    """Writes continuously while a target is paused and resumed, and then loses the primary."""
    rows = ["month,region,orders,revenue"]

    def write_for(seconds):
        rows.append(f"2026-{len(rows):02},europe,{1200 + 37 * len(rows)},{48000 + 1913 * len(rows)}")
        daemon.request("PUT", f"{GROUP}/objects/{REPORT}", "\n".join(rows), {"Content-Type": "text/csv"})
        end = time.time() + seconds
        while (now := time.time()) < end:
            daemon.put(f"backups/{now}", os.urandom(int(200_000 + 80_000 * math.sin(now / 4))), GROUP)
            time.sleep(0.2)

    write_for(20)
    for seconds, action in ((12, "pause"), (25, "resume")):
        daemon.request("POST", f"{GROUP}/targets/nyc3/{action}")
        write_for(seconds)
    break_store(daemon.wait_settled(GROUP).home / "sgp1")
    eventually(lambda: daemon.status(GROUP)["primary"] != "sgp1")
    write_for(20)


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
        page.emulate(*screen, scale=1.5)
        page.go(view, **parameters)
        page.find("#preview" if parameters else ".plot canvas")
        eventually(lambda: page.count(".loading") == 0)
        time.sleep(0.5)  # The charts redraw.
        page.browser.save_screenshot(f"{directory}/{name}.png")
    status = in_terminal(page.daemon.godwit.binary, "status", "-c", page.daemon.config_path)
    page.emulate(1280, 17 * status.count("\n") + 50, "dark")
    page.browser.get(
        "data:text/html;charset=utf-8," + quote(terminal_page("godwit status", status))
    )
    page.browser.save_screenshot(f"{directory}/status.png")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("godwit")
    parser.add_argument("directory")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home, Daemon(options.godwit, home) as daemon:
        stores = {name: f"file://{home}/{name}" for name in ("sgp1", "nyc3", "fra1")}
        daemon.configure(
            stores=stores, failover=True, group='mode = "semi_sync"\nkeep_versions = "30d"\n',
            extra=f'[s3]\nlisten = "127.0.0.1:0"\nnew_buckets_in = "production"\n{KEY_SECTION}')
        daemon.write_config(daemon.config_path.read_text().replace("groups.g", "groups.production"))
        add_documents(daemon.start())
        with open_browser() as browser:
            page = Page(browser, daemon)
            page.visit("buckets")
            make_history(daemon)
            take_screenshots(page, options.directory)


if __name__ == "__main__":
    main()
