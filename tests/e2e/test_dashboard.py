"""Tests the dashboard in headless Chromium against a daemon on directories.

Set GODWIT_SCREENSHOTS to a directory to keep screenshots of the dialogs and error states.
"""

import json
import os
import re
import shutil
import socket
import time
from datetime import datetime
from urllib.parse import quote

import pytest

from support.browser import ENTER, ESCAPE, SPACE, Page, open_browser
from support.daemon import GROUP, block_key
from support.ports import reserve_port
from support.programs import require
from support.wait import eventually

pytestmark = [pytest.mark.browser, pytest.mark.xdist_group("browser")]

MAX_PAGE_BYTES = 300 * 1024
MANUAL = 'conflict_resolution = "manual"\n'
VERSIONS = 'keep_versions = "30d"\n'
BODY = b"x" * 1000

# Lists the texts whose contrast ratio is below WCAG AA: 4.5, or 3 for large text.
CONTRAST = """
    const canvas = document.createElement('canvas').getContext('2d', {willReadFrequently: true});
    const rgba = (colour) => {
      canvas.clearRect(0, 0, 1, 1);
      canvas.fillStyle = colour;
      canvas.fillRect(0, 0, 1, 1);
      const [r, g, b, a] = canvas.getImageData(0, 0, 1, 1).data;
      return [r, g, b, a / 255];
    };
    const over = (top, below) =>
        top.slice(0, 3).map((c, i) => c * top[3] + below[i] * (1 - top[3]));
    const behind = (e) => {
      if (!e) return rgba(getComputedStyle(document.documentElement).colorScheme === 'dark' ?
          '#000' : '#fff').slice(0, 3);
      const own = rgba(getComputedStyle(e).backgroundColor);
      return own[3] === 1 ? own.slice(0, 3) : over(own, behind(e.parentElement));
    };
    const light = (c) => {
      const [r, g, b] = c.map((v) => (v / 255 <= 0.04045 ? v / 255 / 12.92
                                                      : ((v / 255 + 0.055) / 1.055) ** 2.4));
      return 0.2126 * r + 0.7152 * g + 0.0722 * b;
    };
    const weak = [];
    for (const e of document.querySelectorAll('body *')) {
      const own = [...e.childNodes].some((n) => n.nodeType === 3 && n.data.trim());
      if (!own || !e.offsetParent) continue;
      const style = getComputedStyle(e);
      const back = behind(e);
      const [a, b] = [light(over(rgba(style.color), back)), light(back)].sort((x, y) => y - x);
      const large = parseFloat(style.fontSize) >= 24;
      const ratio = (a + 0.05) / (b + 0.05);
      if (ratio < (large ? 3 : 4.5)) weak.push(`${e.tagName} ${e.innerText} ${ratio.toFixed(2)}`);
    }
    return weak;"""


@pytest.fixture(scope="module")
def browser():
    pytest.importorskip("selenium")
    require("chromium")
    require("chromedriver")
    with open_browser() as browser:
        yield browser


@pytest.fixture
def page(browser, daemon):
    yield Page(browser, daemon.url, os.environ.get("GODWIT_SCREENSHOTS"))
    browser.get("about:blank")


def review_keys(daemon, kind):
    return [item["key"] for item in daemon.get_json(f"{GROUP}/review?kind={kind}")["items"]]


def make_conflict(daemon, key="k"):
    """Writes `key` directly to the target b, then overwrites the key through the daemon."""
    daemon.wait_settled()
    (daemon.home / "b" / key).write_text("theirs")
    daemon.put(quote(key), b"ours")
    eventually(lambda: key in review_keys(daemon, "conflict"))
    daemon.wait_settled()


def make_dead_letter(daemon, key):
    """Writes `key` while a non-empty directory of that name blocks the copy in the target b."""
    block_key(daemon.home / "b", key)
    daemon.put(key, BODY)
    eventually(lambda: key in review_keys(daemon, "dead_letter"))


def show_all_kinds_of_rows(page, key):
    page.visit()
    page.wait_text(key, "#review")
    page.wait_text("dead letter", "#review")
    page.look_up_versions(key)


def request_prefix_restore(page, prefix, at):
    page.find("#restore-prefix").clear()
    page.run_script(
        "document.getElementById('restore-at').value = arguments[0]",
        datetime.fromtimestamp(at).isoformat(timespec="seconds"),
    )
    page.find("#restore-prefix").send_keys(prefix, ENTER)


# Status display.


def test_page_is_small_and_loads_only_from_the_daemon(page, daemon):
    daemon.configure().start().put("k", BODY)
    daemon.wait_settled()
    page.visit()
    page.wait_text("All is well", "h1")
    eventually(lambda: page.count(".plot canvas") >= 4)
    for mark in ("first-contentful-paint", "shown"):
        eventually(lambda: page.run_script(f"return performance.getEntriesByName('{mark}').length"))
    sizes = page.run_script(
        "return [...performance.getEntriesByType('navigation'),"
        "...performance.getEntriesByType('resource')].map((e) => [e.name, e.transferSize])"
    )
    assert sum(size for _, size in sizes) <= MAX_PAGE_BYTES, sizes
    assert all(name.startswith(f"{daemon.url}/") for name, _ in sizes), sizes
    page.check_console()


def test_paused_target_shows_growing_lag_and_queue(page, daemon):
    daemon.configure().start()
    page.visit()
    page.wait_text("All is well", "h1")
    page.wait_text("Queue\n0\ngoal: under 10", ".figures li[data-key=Queue]")
    assert "no data yet\ngoal: over 99.9 %" in page.text(".figures li[data-key=Success]")
    page.click("button[data-action=pause][data-target=b]")
    page.wait_text("1 thing needs attention", "h1")
    page.wait_text("paused by an operator; 0 writes pending", "#attention")
    for i in range(12):
        daemon.put(f"w{i}", BODY)
    page.wait_text("paused by an operator; 12 writes pending", "#attention")
    card = "li[data-key='target b']"
    page.wait_text("12 writes", card)
    page.wait_text("12\nmisses its goal: under 10", ".figures li.missed[data-key=Queue]")
    page.wait_text("100 %\ngoal: ", ".figures li[data-key=Success]")
    assert "paused" in page.text(card + " .chips")
    eventually(lambda: "Lag\n0" not in page.text(card))
    assert page.run_script("return document.title") == "(1) godwit"
    page.wait_text("b 12 writes", "#charts")
    page.click("button[data-action=resume]")
    page.wait_text("All is well", "h1")
    page.wait_text("Has every write made through godwit.", card)
    page.check_console()


def test_differences_are_shown_until_repaired(page, daemon, godwit):
    daemon.configure().start().wait_settled()
    for name in ("x", "y"):
        (daemon.home / "a" / name).write_text("written directly")
    page.visit()
    page.wait_text("All is well", "h1")
    card = "li[data-key='target b']"
    page.wait_text("Has every write made through godwit.", card)
    assert re.search(r"Compared\n.* ago: no problems", page.text(card))
    godwit("jobs", "verify", "b", expect=1)
    page.wait_text("1 thing needs attention", "h1")
    page.wait_text("b differs from the primary in 2 objects (found by verify", "#attention")
    page.wait_text("Suggested action: godwit jobs repair b --group g", "#attention")
    page.wait_text("ago: 2 differ", card)
    assert "2 differ" in page.text(card + " .chips")
    page.screenshot("differs")
    page.select("#to", "b")
    page.click("button[data-kind=failover]")
    page.wait_text("At risk: 2 objects that differed at b when it was last compared.", "#dialog")
    page.press(ESCAPE)
    godwit("jobs", "repair", "b")
    page.wait_text("All is well", "h1")
    page.check_console()


def test_one_group_is_shown_and_all_groups_are_monitored(page, daemon):
    daemon.configure(
        extra=f'[stores.d]\nurl = "file://{daemon.home}/d"\n'
        f'[stores.e]\nurl = "file://{daemon.home}/e"\n'
        '[groups.h-2]\nprimary = "d"\ntargets = [{ store = "e" }]\n'
    ).start()
    page.visit()
    assert daemon.request("POST", "/api/v1/groups/h-2/targets/e/pause")[0] == 204
    page.wait_text("h-2: e paused by an operator; 0 writes pending", "#attention")
    assert "Regions of g" in page.text()
    page.click("#attention a")
    page.wait_text("Regions of h-2")
    page.wait_text("Resume e")
    page.screenshot("groups")
    page.browser.refresh()
    page.wait_text("Regions of h-2")
    page.browser.back()
    page.wait_text("Regions of g")
    page.check_console()


def test_write_events_appear_only_on_request(page, daemon):
    daemon.configure().start()
    page.visit()
    assert not page.find("#writes").is_selected()
    page.click("#writes")
    daemon.put("first", BODY)
    page.wait_text("first", "#events")
    page.click("#writes")
    eventually(lambda: "first" not in page.text("#events"))
    page.check_console()


def test_markup_in_keys_is_escaped(page, daemon):
    daemon.configure(group=MANUAL + VERSIONS).start()
    key = "<img src=x onerror=alert(1)>"
    make_conflict(daemon, key)
    page.visit()
    page.wait_text(key, "#review")
    page.look_up_versions(key)
    assert page.run_script("return document.querySelectorAll('main img').length") == 0
    page.check_console()


def test_page_fits_a_phone_and_every_control_has_an_accessible_name(page, daemon):
    daemon.configure(group=MANUAL + VERSIONS).start()
    key = "a-key-that-is-long-" * 8
    make_conflict(daemon, key)
    daemon.put(key, BODY)
    make_dead_letter(daemon, "a-long-key-that-is-stuck-" * 6)
    for width in (360, 1280):
        page.emulate(width, 740, "dark")
        show_all_kinds_of_rows(page, key)
        page.screenshot(f"review-{width}")
        wide = page.run_script("return document.documentElement.scrollWidth")
        assert wide <= width
    nameless = page.run_script("""
        const bad = [];
        for (const e of document.querySelectorAll('button, a, input, select, progress')) {
          const name = e.getAttribute('aria-label') || e.innerText.trim() ||
                       [...(e.labels ?? [])].map((l) => l.innerText).join('').trim();
          if (!name && e.offsetParent) bad.push(e.outerHTML);
        }
        for (const e of document.querySelectorAll('img:not([alt])')) bad.push(e.outerHTML);
        const ids = [...document.querySelectorAll('[id]')].map((e) => e.id);
        bad.push(...ids.filter((id, i) => ids.indexOf(id) !== i));
        for (const e of document.querySelectorAll('[aria-labelledby], [aria-describedby]')) {
          for (const id of `${e.getAttribute('aria-labelledby') ?? ''} ${
              e.getAttribute('aria-describedby') ?? ''}`.trim().split(/ +/)) {
            if (!document.getElementById(id) && e.id !== 'dialog' && e.id !== 'login') {
              bad.push(id);
            }
          }
        }
        for (const e of document.querySelectorAll('div[onclick], [tabindex]')) {
          if (e.tabIndex > 0 || e.onclick) bad.push(e.outerHTML);
        }
        const levels = [...document.querySelectorAll('h1, h2, h3')]
            .filter((e) => e.offsetParent).map((e) => Number(e.tagName[1]));
        levels.forEach((l, i) => { if (l > (levels[i - 1] ?? 0) + 1) bad.push(`h${l}`); });
        return bad;""")
    assert nameless == []
    page.check_console()


def test_text_contrast_in_light_and_dark_mode(page, daemon):
    daemon.configure(group=MANUAL + VERSIONS).start()
    make_conflict(daemon, "lost")
    daemon.put("lost", BODY)
    make_dead_letter(daemon, "stuck")
    daemon.request("POST", GROUP + "/targets/c/pause")
    for scheme in ("light", "dark"):
        page.emulate(1280, 1000, scheme)
        show_all_kinds_of_rows(page, "lost")
        assert page.run_script(CONTRAST) == [], scheme


def test_number_formatting_and_history_merging(page, daemon):
    daemon.configure().start()
    page.visit()
    shown = page.module(
        "format.js",
        """return [
        m.duration(0), m.duration(0.2), m.duration(999), m.duration(3450), m.duration(62_000),
        m.duration(3_720_000), m.duration(200 * 3_600_000), m.bytes(0), m.bytes(1023),
        m.bytes(1340), m.bytes(5 * 1024 ** 3), m.count(1234567), m.count(0.1),
        m.plural(1, 'key', 'keys'), m.plural(0, 'key', 'keys'), m.words('a_b_c'),
        m.decimalRate(84_500), m.decimalRate(1e7)]""",
    )
    assert shown == [
        "0",
        "1ms",
        "999ms",
        "3.4s",
        "1m 02s",
        "1h 02m",
        "8d 08h",
        "0 B",
        "1023 B",
        "1.31 KiB",
        "5.00 GiB",
        "1,234,567",
        "0.1",
        "1 key",
        "0 keys",
        "a b c",
        "84.5 kB/s",
        "10 MB/s",
    ]
    merged = page.module(
        "history.js",
        """
        const answer = (last, at, name, tasks) => ({last, at_ms: at, targets: [
          {name, lag_ms: tasks, tasks, bytes_per_second: tasks, writes_per_second: tasks}]});
        const one = m.merge(m.emptyHistory(), answer(2, [10, 20], 'b', [1, 2]));
        const two = m.merge(one, answer(3, [30], 'c', [5]));
        const anew = m.merge(two, answer(1, [40], 'b', [7]));
        return [two.at, two.targets.get('c').tasks, two.targets.has('b'), anew.at,
                anew.targets.get('b').tasks]""",
    )
    assert merged == [[10, 20, 30], [None, None, 5], False, [40], [7]]


# Review list.


def test_conflict_is_restored_and_dropped_by_keyboard(page, daemon):
    daemon.configure(group=MANUAL).start()
    page.visit()
    page.wait_text("Nothing needs review.", "#review")
    make_conflict(daemon)
    page.wait_text("6 B, written ", "#review")
    page.tab_to("Restore k at b")
    page.press(ENTER)
    page.wait_text("Restore this version?", "dialog[open]")
    page.press(ESCAPE)
    eventually(lambda: page.focused() == "Restore k at b")
    assert (daemon.home / "a/k").read_bytes() == b"ours"
    page.press(ENTER)
    page.wait_text("Restore this version?", "dialog[open]")
    page.tab_to("Restore it now")
    page.press(SPACE)
    page.wait_text("k is restored.", "#said")
    assert (daemon.home / "a/k").read_bytes() == b"theirs"
    page.wait_text("4 B, written ", "#review")
    assert page.focused() == "To review"
    page.tab_to("Drop k from a")
    page.press(ENTER)
    page.wait_text("This cannot be undone.", "dialog[open]")
    page.screenshot("drop")
    assert review_keys(daemon, "conflict") == ["k"]
    page.tab_to("Drop permanently")
    page.press(ENTER)
    page.wait_text("Nothing needs review.", "#review")
    assert review_keys(daemon, "conflict") == []
    page.wait_text("All is well", "h1")
    page.check_console()


def test_dead_letters_are_filtered_and_retried(page, daemon):
    daemon.configure().start()
    make_conflict(daemon, "lost")
    for key in ("one", "two", "three"):
        make_dead_letter(daemon, key)
    page.visit()
    page.wait_text("conflict lost at b", "#review")
    page.click("#attention button[data-kind=dead_letter]")
    eventually(lambda: "lost" not in page.text("#review"))
    assert page.focused() == "To review"
    page.screenshot("dead-letters")
    page.click("button[aria-label='Retry one at b']")
    page.wait_text("The action failed", "dialog[open]")
    page.press(ESCAPE)
    eventually(lambda: not page.text("#review [aria-busy]"))
    shutil.rmtree(daemon.home / "b/one")
    page.click("button[aria-label='Retry one at b']")
    page.wait_text("one was delivered to b.", "#said")
    shutil.rmtree(daemon.home / "b/two")
    page.click("button[data-action=retry-all]")
    page.wait_text("1 of 2 were delivered.", "#said")
    assert ((daemon.home / "b/one").read_bytes(), (daemon.home / "b/two").read_bytes()) == (
        BODY,
    ) * 2
    page.select("#review-kind", "removal")
    page.wait_text("No removal needs review.", "#review")
    page.check_console(allowed=["/review/resolve"])


def test_held_deletions_are_restored_or_applied(page, daemon):
    daemon.configure(
        group='detect_changes = "webhook"\npropagate_removals = true\nmost_removals = 1\n'
    ).start()
    for key in "xyz":
        daemon.put(key, BODY)
    daemon.wait_settled()
    for key in "xyz":
        (daemon.home / "a" / key).unlink()
    daemon.request("POST", GROUP + "/jobs", json.dumps({"kind": "sync"}))
    page.visit()
    page.wait_text("removal z at a", "#review")
    page.wait_text("Review", "#attention")
    page.click("button[aria-label='Restore y at a']")
    page.wait_text("y was restored to a.", "#said")
    assert (daemon.home / "a/y").read_bytes() == BODY
    page.click("button[aria-label='Drop z at a']")
    page.wait_text("Remove this object everywhere?", "dialog[open]")
    assert (daemon.home / "b/z").exists()
    page.click("dialog button.danger")
    eventually(lambda: not (daemon.home / "b/z").exists())
    page.check_console()


def test_long_conflict_list_is_truncated_and_hides_no_dead_letter(page, daemon):
    daemon.configure(group=MANUAL).start().wait_settled()
    for i in range(105):
        (daemon.home / "b" / f"k{i:03}").write_text("theirs")
        daemon.put(f"k{i:03}", BODY)
    eventually(lambda: daemon.status()["conflicts"] == 105)
    make_dead_letter(daemon, "stuck")
    page.visit()
    page.wait_text("105 conflicts need manual review", "#attention")
    page.wait_text("Showing the first 100 of each kind.", "#review")
    assert page.count("#review li") == 101
    assert "dead letter stuck at b" in page.text("#review li")
    page.check_console()


# Versions.


def test_older_version_is_restored_by_keyboard(page, daemon):
    daemon.configure(group=VERSIONS).start()
    daemon.put("plan", b"by plane")
    daemon.put("plan", b"oops")
    page.visit()
    page.find("#versions-key").send_keys("pla", ENTER)
    page.wait_text("There is no version of pla.", "#versions")
    eventually(lambda: not page.text("#versions [aria-busy]"))
    page.press("n", ENTER)
    page.wait_text("plan has 2 versions.", "#said")
    assert re.search(
        r"(?s)plan: 4 B, .* current.*plan: 8 B, .*until ", page.text("#versions .rows")
    )
    page.tab_to(page.find("[data-action=restore-version]").get_attribute("aria-label"))
    page.press(ENTER)
    page.wait_text("plan (8 B, written ", "dialog[open]")
    assert (daemon.home / "a/plan").read_bytes() == b"oops"
    page.tab_to("Restore it now")
    page.press(ENTER)
    page.wait_text("plan is restored.", "#said")
    assert (daemon.home / "a/plan").read_bytes() == b"by plane"
    assert page.count("#versions li") == 3
    page.check_console()


def test_prefix_restore_shows_its_plan_and_needs_confirmation(page, daemon):
    daemon.configure(group=VERSIONS).start()
    keys = [f"db/{i:02}" for i in range(25)]
    for key in (*keys, "other"):
        daemon.put(key, b"old")
    before = int(time.time()) + 1
    eventually(lambda: time.time() > before + 0.1)  # The form has a resolution of one second.
    for key in (*keys, "db/later", "other"):
        daemon.put(key, b"oops")
    page.visit()
    request_prefix_restore(page, "none/", before)
    page.wait_text("Nothing to restore", "dialog[open]")
    page.press(ESCAPE)
    page.click("#restore-newer")
    request_prefix_restore(page, "db/", before)
    page.wait_text("25 keys to restore, 1 key to remove.", "dialog[open]")
    for part in ("A dry run: nothing was restored yet.", "db/00: 3 B, written ", "and 6 more"):
        assert part in page.text("dialog")
    page.screenshot("restore")
    assert (daemon.home / "a/db/00").read_bytes() == b"oops"
    page.click("dialog button.danger")
    page.wait_text("26 keys were restored.", "dialog[open]")
    assert {(daemon.home / "a" / key).read_bytes() for key in keys} == {b"old"}
    assert ((daemon.home / "a/db/later").exists(), (daemon.home / "a/other").read_bytes()) == (
        False,
        b"oops",
    )
    page.check_console()


def test_restore_follows_pages_and_lists_failures(page, daemon):
    daemon.configure(group=VERSIONS).start()
    page.visit()
    page.run_script("""
        const real = fetch, version = {size: 1, written: '2026-01-01T00:00:00Z'};
        window.fetch = async (path, options) => {
          if (!path.endsWith('/restore')) return real(path, options);
          const {start_after: after, dry_run: dry} = JSON.parse(options.body);
          const step = {key: after ? 'b' : 'a', action: 'restore', version};
          if (after && !dry) step.error = 'there is no room';
          return new Response(JSON.stringify({steps: [step], next: after ? '' : 'a'}));
        };""")
    request_prefix_restore(page, "", time.time())
    page.wait_text("2 keys to restore.", "dialog[open]")
    page.click("dialog button.primary")
    page.wait_text("Restore incomplete", "dialog[open]")
    for part in ("1 key was restored.", "1 key has failed:", "b: there is no room"):
        assert part in page.text("dialog")


def test_restore_without_keep_versions_is_explained(page, daemon):
    daemon.configure().start()
    page.visit()
    request_prefix_restore(page, "db/", time.time())
    page.wait_text("keep_versions", "dialog[open] [role=alert]")


# Failover and jobs.


def test_switchover_shows_its_plan_and_needs_confirmation(page, daemon):
    daemon.configure().start()
    daemon.put("k", BODY)
    daemon.wait_settled()
    page.visit()
    page.wait_text("Switch over", "#moves")
    page.select("#to", "c")
    page.click("button[data-kind=switchover]")
    page.wait_text("Switch over from a to c?", "dialog[open]")
    assert "A dry run: nothing has changed yet." in page.text("dialog")
    assert "At risk: nothing." in page.text("dialog")
    page.screenshot("plan")
    assert daemon.status()["primary"] == "a"
    page.tab_to("Switch over to c now")
    page.press(ENTER)
    page.wait_text("c is the primary now", "dialog[open]")
    assert daemon.status()["primary"] == "c"
    page.tab_to("Close")
    page.press(ENTER)
    page.wait_text("The configured primary is a.", "li[data-key=primary]")
    page.wait_text("c not a target now", "#charts")
    daemon.wait_settled()
    page.click("button[data-kind=failback]")
    page.wait_text("Fail back from c to a?", "dialog[open]")
    page.press(ESCAPE)
    assert daemon.status()["primary"] == "c"
    page.click("button[data-kind=failback]")
    page.wait_text("Fail back from c to a?", "dialog[open]")
    page.click("dialog button.primary")
    page.wait_text("a is the primary now", "dialog[open]")
    assert daemon.status()["primary"] == "a"
    page.check_console()


def test_failover_warns_if_the_primary_is_reachable(page, daemon):
    daemon.configure().start().wait_settled()
    page.visit()
    page.wait_text("Fail over", "#moves")
    page.select("#to", "b")
    page.click("button[data-kind=failover]")
    page.wait_text("a is reachable. A switchover loses nothing", "dialog[open]")
    assert daemon.status()["primary"] == "a"
    page.click("dialog button.danger")
    page.wait_text("b is the primary now", "dialog[open]")
    assert daemon.status()["primary"] == "b"
    page.check_console()


def test_failover_plan_lists_writes_at_risk(page, daemon):
    daemon.configure().start().wait_settled()
    page.visit()
    page.wait_text("Fail over", "#moves")
    plan = {
        "from": "a",
        "to": "b",
        "epoch": 2,
        "kind": "failover",
        "lacking": 30,
        "backfilled": 5,
        "exact": False,
        "dry_run": True,
        "at_risk": [{"key": f"<b>{i}", "version": "v", "removal": i == 0} for i in range(25)],
    }
    page.run_script(
        """
        const plan = arguments[0], real = fetch;
        window.fetch = (path, options) => (path.endsWith('/failover')
          ? Promise.resolve(new Response(JSON.stringify(plan))) : real(path, options));""",
        plan,
    )
    page.click("button[data-kind=failover]")
    page.wait_text("At risk: 25 writes.", "dialog[open]")
    shown = page.text("dialog")
    for part in (
        "b is missing 30 keys; 5 of them can be copied from other stores.",
        "<b>0 (removal)",
        "<b>19",
        "and 5 more",
        "Not exact",
    ):
        assert part in shown
    assert "<b>20" not in shown
    page.screenshot("failover")
    page.check_console()


def test_impossible_switchover_is_explained(page, daemon):
    daemon.configure().start().wait_settled()
    daemon.request("POST", GROUP + "/targets/b/pause")
    page.visit()
    page.wait_text("Switch over", "#moves")
    page.select("#to", "b")
    page.click("button[data-kind=switchover]")
    page.wait_text("The action failed", "dialog[open]")
    assert "b" in page.text("dialog [role=alert]")


def test_job_starts_and_shows_its_result(page, daemon):
    daemon.configure().start()
    daemon.put("k", BODY)
    daemon.wait_settled()
    (daemon.home / "b/k").write_text("damaged")
    page.visit()
    page.wait_text("No jobs since the daemon started.", "#jobs")
    page.click("#jobs button[type=submit]")
    page.wait_text("verify of b", "#jobs")
    page.wait_text("found problems", "#jobs")
    assert "1 finding;" in page.text("#jobs")
    assert "1 different" in page.text("#jobs")
    page.check_console()


def test_node_offers_no_action_on_a_remote_region(page, daemon):
    group = daemon.configure().start().status()
    page.visit()
    group["primary"] = None
    group["targets"][1]["remote"] = True

    def panel(name):
        return page.module(
            f"{name}.js",
            f"""
            const state = {{role: 'operate', detail: {{}}, jobs: []}};
            return m.{name}Panel({json.dumps(group)}, state).map((e) => e?.textContent).join()""",
        )

    assert "Pause b" in panel("targets")
    assert "Pause c" not in panel("targets")
    assert "use the daemon of c" in panel("targets")
    assert "Begin" not in panel("jobs")


# Connection and login.


def test_dead_daemon_is_detected_and_the_page_recovers(page, daemon):
    daemon.configure().start()
    page.visit()
    page.wait_text("All is well", "h1")
    daemon.kill()
    page.wait_text("The daemon has been unreachable since", "#connection")
    assert "the request timed out" not in page.text("#connection"), "detected only by a timeout"
    assert page.text("h1") == "Current status unknown"
    assert page.count("[data-action=pause]") == 0
    page.screenshot("unreachable")
    eventually(lambda: any("ERR_CONNECTION_REFUSED" in line for line in page.console_errors()))
    daemon.start().request("POST", GROUP + "/targets/c/pause")
    page.wait_text("paused by an operator", "#attention")
    eventually(lambda: page.text("#connection") == "")
    page.check_console(allowed=["net::ERR_"])


def test_hung_daemon_is_detected(page, daemon):
    daemon.configure().start()
    page.visit()
    page.wait_text("All is well", "h1")
    with daemon.frozen():
        page.wait_text("the request timed out", "#connection")
    page.wait_text("All is well", "h1")
    eventually(lambda: page.text("#connection") == "")


def test_token_is_requested_and_stays_in_the_tab(page, daemon):
    daemon.configure(api='read_token = "the-reading-token"\noperate_token = "the-operate-token"\n').start()
    page.visit("This daemon requires a token")
    assert "Regions" not in page.text()
    page.screenshot("login")
    page.press("wrong", ENTER)
    page.wait_text("The daemon does not know this token.", "#token-note")
    assert page.run_script("return document.activeElement.id") == "token"
    page.press("the-reading-token", ENTER)
    page.wait_text("Regions of g")
    page.wait_text("read-only", "#session")
    assert "This token is read-only" in page.text("#moves")
    assert (
        page.run_script(
            "return [...document.querySelectorAll('main button')].filter((b) => b.offsetParent)"
            ".map((b) => b.innerText)"
        )
    ) == ["Look up"]
    page.browser.refresh()
    page.wait_text("Regions of g")
    page.click("[data-action=logout]")
    page.wait_text("This daemon requires a token")
    page.press("the-operate-token", ENTER)
    page.wait_text("Pause b")
    kept = page.run_script("return [localStorage.length, document.cookie, location.href]")
    assert kept == [0, "", f"{daemon.url}/"]
    page.check_console(allowed=["401 (Unauthorized)"])


@pytest.mark.databases
def test_postgres_servers_are_shown(page, daemon, postgres_servers):
    with postgres_servers("ab") as servers:
        port = reserve_port()
        section = (
            f"[postgres.orders]\nservers = {json.dumps(servers.urls)}\netcd = []\n"
            f'read_write = "127.0.0.1:{port}"\n'
        )
        daemon.configure(extra=section).start()
        page.visit()
        primary, standby = (
            f"#postgres li[data-key='127.0.0.1:{servers[name].port}']" for name in "ab"
        )
        page.wait_text("primary\nhealthy", primary)
        page.wait_text("standby\nhealthy\nLag\n0", standby)
        # Patroni is not running, so no server is the leader.
        page.wait_text("orders: no server accepts writes", "#attention")
        with socket.create_connection(("127.0.0.1", port)) as client:
            # A connection becomes a session with its first message, here an SSLRequest.
            client.sendall(bytes.fromhex("00000008 04d2162f"))
            page.wait_text("Sessions\n1", "#postgres li[data-key=clients]")
        page.wait_text("Sessions\n0", "#postgres li[data-key=clients]")
        servers["b"].kill()
        page.wait_text("unknown\nunhealthy", standby)
        assert "Lag" not in page.text(standby)
        page.wait_text(f"orders: 127.0.0.1:{servers['b'].port} connection to server", "#attention")
        page.screenshot("postgres")
        page.check_console()
