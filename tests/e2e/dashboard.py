#!/usr/bin/env python3
"""The dashboard in a real browser (headless Chromium), against the real daemon over directories.

dashboard.py PATH/TO/godwit [--shots DIR] [unittest arguments]. With --shots it also keeps pictures of
the page there: light, dark, phone.
"""
import html
import json
import os
import pty
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
from datetime import datetime
from urllib.parse import quote

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.ui import Select

SHOTS = None
if "--shots" in sys.argv:
    at = sys.argv.index("--shots")
    SHOTS = os.path.abspath(sys.argv[at + 1])
    del sys.argv[at:at + 2]

from daemon import GODWIT, GROUP, EndToEnd, free_port  # noqa: E402  (it takes the binary's path from sys.argv)

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "postgres"))
from servers import Servers  # noqa: E402

MOST_BYTES = 300 * 1024
# The goal is a second; but this is no timed test, and other work may share the machine.
MOST_PAINT_MS = 10_000
MANUAL = 'conflict_resolution = "manual"\n'
VERSIONS = 'keep_versions = "30d"\n'


def open_browser():
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    for argument in ("--headless=new", "--disable-gpu", "--disable-dev-shm-usage",
                     "--no-first-run", "--no-proxy-server", "--disable-background-networking",
                     "--window-size=1280,1000", "--force-device-scale-factor=1"):
        options.add_argument(argument)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    return webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)


class Browsed(EndToEnd):
    """A daemon with the group g (primary a, targets b and c), and a page that shows it."""
    browser = None

    @classmethod
    def setUpClass(cls):
        cls.browser = open_browser()
        cls.browser.set_script_timeout(20)

    @classmethod
    def tearDownClass(cls):
        cls.browser.quit()

    def setUp(self):
        super().setUp()
        self.emulate(1280, 1000, "light")
        self.addCleanup(self.browser.get, "about:blank")

    def emulate(self, width, height, scheme):
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500})
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def visit(self, text="Regions of g"):
        self.browser.get("about:blank")
        self.browser.get_log("browser")
        self.browser.get(f"http://127.0.0.1:{self.port}/")
        self.wait(lambda: text in self.text())

    def text(self, selector="body"):
        return self.run_script("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def run_script(self, script, *arguments):
        return self.browser.execute_script(script, *arguments)

    def module(self, name, script):
        """What `script` returns of the page's own module `m`."""
        done = self.browser.execute_async_script(
            "const done = arguments[arguments.length - 1];"
            f"import('/dashboard/{name}').then((m) => {{ {script} }}).then(done,"
            "(e) => done('failed: ' + e))")
        self.assertFalse(isinstance(done, str) and done.startswith("failed"), done)
        return done

    def wait(self, holds, what="", seconds=20):
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if holds():
                return
            time.sleep(0.05)
        self.fail(f"never happened: {what}\n{self.text()}")

    def wait_text(self, text, selector="body"):
        self.wait(lambda: text in self.text(selector), f"'{text}' in {selector}")

    def find(self, selector):
        return self.browser.find_element(By.CSS_SELECTOR, selector)

    def press(self, *keys):
        webdriver.ActionChains(self.browser).send_keys(*keys).perform()

    def focused(self):
        return self.run_script("const e = document.activeElement;"
                               "return e.getAttribute('aria-label') ?? e.innerText ?? ''")

    def tab_to(self, text):
        """By the keyboard alone; each stop must be seen."""
        for _ in range(80):
            self.press(Keys.TAB)
            if self.focused().strip() == text:
                outline = self.run_script(
                    "return getComputedStyle(document.activeElement).outlineStyle")
                self.assertNotEqual(outline, "none", text)
                return
        self.fail(f"the keyboard never comes to '{text}'\n{self.text()}")

    def check_console(self, allowed=()):
        """No errors but those of a daemon that is not there."""
        lines = [line["message"] for line in self.browser.get_log("browser")
                 if line["level"] in ("SEVERE", "WARNING")]
        bad = [line for line in lines if not any(each in line for each in allowed)]
        self.assertEqual(bad, [])

    def shot(self, name):
        if SHOTS:
            os.makedirs(SHOTS, exist_ok=True)
            height = self.run_script("return document.documentElement.scrollHeight")
            width = self.run_script("return innerWidth")
            self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
                "width": width, "height": min(height, 6000), "deviceScaleFactor": 1,
                "mobile": width < 500})
            time.sleep(0.4)
            self.browser.save_screenshot(os.path.join(SHOTS, name + ".png"))

    def write(self, daemon, key, body=b"x" * 1000):
        self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/{key}", body)[0], 200)

    def put_beside(self, key, body="theirs"):
        """To the target b, behind the daemon's back."""
        with open(self.path("b", key), "w", encoding="utf-8") as file:
            file.write(body)

    def make_conflict(self, daemon, key="k"):
        """What others have put to b loses against the group's write."""
        self.wait_settled(daemon)
        self.put_beside(key)
        self.write(daemon, quote(key), b"ours")
        self.wait(lambda: key in self.to_review(daemon, "conflict"), "a conflict")
        self.wait_settled(daemon)

    def make_dead_letter(self, daemon, key):
        """Where the object should be at b there is a directory with a file."""
        os.makedirs(self.path("b", key))
        self.put_beside(f"{key}/in-the-way")
        self.write(daemon, key)
        self.wait(lambda: key in self.to_review(daemon, "dead_letter"), daemon.log())

    @staticmethod
    def to_review(daemon, kind):
        return [item["key"] for item in daemon.get(f"{GROUP}/review?kind={kind}")["items"]]

    def look_up(self, key):
        self.find("#versions-key").send_keys(key, Keys.ENTER)
        self.wait_text("current", "#versions .rows")

    def show_all_kinds_of_rows(self, key):
        self.visit()
        self.wait_text(key, "#review")
        self.wait_text("dead letter", "#review")
        self.look_up(key)


class Shown(Browsed):
    def test_the_first_paint_is_small_and_not_empty(self):
        self.config()
        daemon = self.start().wait_ready()
        self.write(daemon, "k")
        self.wait_settled(daemon)
        self.visit()
        self.wait_text("All is well", "h1")
        self.wait(lambda: self.run_script("return document.querySelectorAll('.plot canvas').length")
                  >= 4, "charts")
        sizes = self.run_script(
            "return [...performance.getEntriesByType('navigation'),"
            "...performance.getEntriesByType('resource')].map((e) => [e.name, e.transferSize])")
        total = sum(size for _, size in sizes)
        paint = self.run_script(
            "return performance.getEntriesByName('first-contentful-paint')[0].startTime")
        shown = self.run_script("return performance.getEntriesByName('shown')[0].startTime")
        print(f"\ndashboard: {total / 1024:.0f} KiB in {len(sizes)} requests; first paint after "
              f"{paint:.0f} ms, all figures after {shown:.0f} ms")
        self.assertLessEqual(total, MOST_BYTES, sizes)
        self.assertLess(paint, MOST_PAINT_MS)
        self.assertTrue(all(f"//127.0.0.1:{self.port}/" in name for name, _ in sizes), sizes)
        self.check_console()

    def test_a_pause_is_shown_and_lag_and_queue_grow(self):
        self.config()
        daemon = self.start().wait_ready()
        self.visit()
        self.wait_text("All is well", "h1")
        self.wait_text("Queue\n0\ngoal: under 10", ".figures li[data-key=Queue]")
        self.assertIn("no data yet\ngoal: over 99.9 %", self.text(".figures li[data-key=Success]"))
        self.find("button[data-action=pause][data-target=b]").click()
        self.wait_text("1 thing needs attention", "h1")
        self.wait_text("paused by an operator; 0 writes wait", "#attention")
        for i in range(12):
            self.write(daemon, f"w{i}")
        self.wait_text("paused by an operator; 12 writes wait", "#attention")
        card = "li[data-key='target b']"
        self.wait_text("12 writes", card)
        self.wait_text("12\nmisses its goal: under 10", ".figures li.missed[data-key=Queue]")
        self.wait_text("100 %\ngoal: ", ".figures li[data-key=Success]")
        self.assertIn("paused", self.text(card + " .chips"))
        self.wait(lambda: "Lag\n0" not in self.text(card), "lag")
        self.assertEqual(self.run_script("return document.title"), "(1) godwit")
        self.wait_text("b 12 writes", "#charts")
        self.find("button[data-action=resume]").click()
        self.wait_text("All is well", "h1")
        self.wait_text("Has every write made through godwit.", card)
        self.check_console()

    def test_what_a_comparison_has_found_is_shown_until_it_is_repaired(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        for name in ("x", "y"):
            with open(self.path("a", name), "w", encoding="utf-8") as file:
                file.write("behind its back")
        self.visit()
        self.wait_text("All is well", "h1")
        card = "li[data-key='target b']"
        self.wait_text("Has every write made through godwit.", card)
        self.assertRegex(self.text(card), r"Compared\n.* ago: all the same")
        self.godwit("jobs", "verify", "b", expect=1)
        self.wait_text("1 thing needs attention", "h1")
        self.wait_text("b differs from the primary in 2 objects (found by verify", "#attention")
        self.wait_text("What helps: godwit jobs repair b --group g", "#attention")
        self.wait_text("ago: 2 differ", card)
        self.assertIn("2 differ", self.text(card + " .chips"))
        self.shot("differs")
        Select(self.find("#to")).select_by_value("b")
        self.find("button[data-kind=failover]").click()
        self.wait_text("At risk: 2 objects that differed at b when it was last compared.", "#dialog")
        self.press(Keys.ESCAPE)
        self.godwit("jobs", "repair", "b")
        self.wait_text("All is well", "h1")
        self.check_console()

    def test_of_several_groups_one_is_shown_and_all_are_watched(self):
        self.config()
        with open(self.path("godwit.toml"), "a", encoding="utf-8") as file:
            file.write(f'[stores.d]\nurl = "file://{self.path("d")}"\n'
                       f'[stores.e]\nurl = "file://{self.path("e")}"\n'
                       '[groups.h-2]\nprimary = "d"\ntargets = [{ store = "e" }]\n')
        daemon = self.start().wait_ready()
        self.visit()
        self.assertEqual(daemon.ask("POST", "/api/v1/groups/h-2/targets/e/pause")[0], 204)
        self.wait_text("h-2: e paused by an operator; 0 writes wait", "#attention")
        self.assertIn("Regions of g", self.text())
        self.find("#attention a").click()
        self.wait_text("Regions of h-2")
        self.wait_text("Resume e")
        self.shot("groups")
        self.browser.refresh()
        self.wait_text("Regions of h-2")
        self.browser.back()
        self.wait_text("Regions of g")
        self.check_console()

    def test_events_come_as_they_happen_and_each_write_when_asked(self):
        self.config()
        daemon = self.start().wait_ready()
        self.visit()
        self.write(daemon, "first")
        self.wait_settled(daemon)
        self.assertNotIn("first", self.text("#events"))
        self.find("#writes").click()
        self.write(daemon, "second")
        self.wait_text("second", "#events")
        self.check_console()

    def test_markup_in_keys_is_shown_and_does_nothing(self):
        self.config(group=MANUAL + VERSIONS)
        daemon = self.start().wait_ready()
        key = "<img src=x onerror=alert(1)>"
        self.make_conflict(daemon, key)
        self.visit()
        self.wait_text(key, "#review")
        self.look_up(key)
        self.assertEqual(self.run_script("return document.querySelectorAll('main img').length"), 0)
        self.check_console()

    def test_it_fits_a_phone_and_has_names_for_everything(self):
        self.config(group=MANUAL + VERSIONS)
        daemon = self.start().wait_ready()
        key = "a-key-that-is-long-" * 8
        self.make_conflict(daemon, key)
        self.write(daemon, key)
        self.make_dead_letter(daemon, "a-long-key-that-is-stuck-" * 6)
        for width in (360, 1280):
            self.emulate(width, 740, "dark")
            self.show_all_kinds_of_rows(key)
            self.shot(f"review-{width}")
            wide = self.run_script("return document.documentElement.scrollWidth")
            self.assertLessEqual(wide, width)
        nameless = self.run_script("""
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
        self.assertEqual(nameless, [])
        self.check_console()

    def test_texts_stand_out_in_light_and_dark(self):
        self.config(group=MANUAL + VERSIONS)
        daemon = self.start().wait_ready()
        self.make_conflict(daemon, "lost")
        self.write(daemon, "lost")
        self.make_dead_letter(daemon, "stuck")
        daemon.ask("POST", GROUP + "/targets/c/pause")
        for scheme in ("light", "dark"):
            self.emulate(1280, 1000, scheme)
            self.show_all_kinds_of_rows("lost")
            self.assertEqual(self.run_script(CONTRAST), [], scheme)

    def test_figures_are_shown_as_people_read_them(self):
        self.config()
        self.start().wait_ready()
        self.visit()
        shown = self.module("format.js", """return [
            m.duration(0), m.duration(0.2), m.duration(999), m.duration(3450), m.duration(62_000),
            m.duration(3_720_000), m.duration(200 * 3_600_000), m.bytes(0), m.bytes(1023),
            m.bytes(1340), m.bytes(5 * 1024 ** 3), m.count(1234567), m.count(0.1),
            m.plural(1, 'key', 'keys'), m.plural(0, 'key', 'keys'), m.words('a_b_c'),
            m.decimalRate(84_500), m.decimalRate(1e7)]""")
        self.assertEqual(shown, ["0", "1ms", "999ms", "3.4s", "1m 02s", "1h 02m", "8d 08h", "0 B",
                                "1023 B", "1.31 KiB", "5.00 GiB", "1,234,567", "0.1", "1 key",
                                "0 keys", "a b c", "84.5 kB/s", "10 MB/s"])
        merged = self.module("history.js", """
            const answer = (last, at, name, tasks) => ({last, at_ms: at, targets: [
              {name, lag_ms: tasks, tasks, bytes_per_second: tasks, writes_per_second: tasks}]});
            const one = m.merge(m.none(), answer(2, [10, 20], 'b', [1, 2]));
            const two = m.merge(one, answer(3, [30], 'c', [5]));
            const anew = m.merge(two, answer(1, [40], 'b', [7]));
            return [two.at, two.targets.get('c').tasks, two.targets.has('b'), anew.at,
                    anew.targets.get('b').tasks]""")
        self.assertEqual(merged, [[10, 20, 30], [None, None, 5], False, [40], [7]])


# Texts whose colour differs too little from what is behind them (WCAG AA: 4.5, large 3).
CONTRAST = """
    const canvas = document.createElement('canvas').getContext('2d', {willReadFrequently: true});
    const rgba = (colour) => {
      canvas.clearRect(0, 0, 1, 1);
      canvas.fillStyle = colour;
      canvas.fillRect(0, 0, 1, 1);
      const [r, g, b, a] = canvas.getImageData(0, 0, 1, 1).data;
      return [r, g, b, a / 255];
    };
    const over = (top, below) => top.slice(0, 3).map((c, i) => c * top[3] + below[i] * (1 - top[3]));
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


class Reviewed(Browsed):
    def test_a_loser_is_restored_and_what_it_replaced_is_dropped_by_the_keyboard_alone(self):
        self.config(group=MANUAL)
        daemon = self.start().wait_ready()
        self.visit()
        self.wait_text("Nothing waits for a person.", "#review")
        self.make_conflict(daemon)
        self.wait_text("6 B, written ", "#review")
        self.tab_to("Restore k from b")
        self.press(Keys.ENTER)
        self.wait_text("Restore this version?", "dialog[open]")
        self.press(Keys.ESCAPE)
        self.wait(lambda: self.focused() == "Restore k from b", "the focus is where it was")
        self.assertEqual(self.read("a", "k"), b"ours")
        self.press(Keys.ENTER)
        self.wait_text("Restore this version?", "dialog[open]")
        self.tab_to("Restore it now")
        self.press(Keys.SPACE)
        self.wait_text("k is restored.", "#said")
        self.assertEqual(self.read("a", "k"), b"theirs")
        self.wait_text("4 B, written ", "#review")
        self.assertEqual(self.focused(), "To review")
        self.tab_to("Drop k from a")
        self.press(Keys.ENTER)
        self.wait_text("Nothing brings it back.", "dialog[open]")
        self.shot("drop")
        self.assertEqual(self.to_review(daemon, "conflict"), ["k"])
        self.tab_to("Drop it for good")
        self.press(Keys.ENTER)
        self.wait_text("Nothing waits for a person.", "#review")
        self.assertEqual(self.to_review(daemon, "conflict"), [])
        self.wait_text("All is well", "h1")
        self.check_console()

    def test_dead_letters_are_found_among_others_and_tried_again(self):
        self.config()
        daemon = self.start().wait_ready()
        self.make_conflict(daemon, "lost")
        for key in ("one", "two", "three"):
            self.make_dead_letter(daemon, key)
        self.visit()
        self.wait_text("conflict lost from b", "#review")
        self.find("#attention button").click()
        self.wait(lambda: "lost" not in self.text("#review"), "only dead letters are shown")
        self.assertEqual(self.focused(), "To review")
        self.shot("dead-letters")
        self.find("button[aria-label='Retry one at b']").click()
        self.wait_text("That did not work", "dialog[open]")
        self.press(Keys.ESCAPE)
        self.wait(lambda: not self.text("#review [aria-busy]"), "the button can be pressed again")
        shutil.rmtree(self.path("b", "one"))
        self.find("button[aria-label='Retry one at b']").click()
        self.wait_text("b has taken one.", "#said")
        shutil.rmtree(self.path("b", "two"))
        self.find("button[data-action=retry-all]").click()
        self.wait_text("1 of 2 have arrived.", "#said")
        self.assertEqual((self.read("b", "one"), self.read("b", "two")), (b"x" * 1000,) * 2)
        Select(self.find("#review-kind")).select_by_value("removal")
        self.wait_text("No removal waits for a person.", "#review")
        self.check_console(allowed=["/review/resolve"])

    def test_of_removals_that_are_held_one_is_put_back_and_one_is_made(self):
        self.config(group='detect_changes = "webhook"\npropagate_removals = true\nmost_removals = 1\n')
        daemon = self.start().wait_ready()
        for key in "xyz":
            self.write(daemon, key)
        self.wait_settled(daemon)
        for key in "xyz":
            os.remove(self.path("a", key))
        daemon.ask("POST", GROUP + "/jobs", json.dumps({"kind": "sync"}))
        self.visit()
        self.wait_text("removal z at a", "#review")
        self.wait_text("Review", "#attention")
        self.find("button[aria-label='Restore y at a']").click()
        self.wait_text("y is put back to a.", "#said")
        self.assertEqual(self.read("a", "y"), b"x" * 1000)
        self.find("button[aria-label='Drop z at a']").click()
        self.wait_text("Remove this object everywhere?", "dialog[open]")
        self.assertTrue(os.path.exists(self.path("b", "z")))
        self.find("dialog button.danger").click()
        self.wait(lambda: not os.path.exists(self.path("b", "z")), "it is removed from b")
        self.check_console()

    def test_many_conflicts_are_shown_in_part_and_hide_no_dead_letter(self):
        self.config(group=MANUAL)
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        for i in range(105):
            self.put_beside(f"k{i:03}")
            self.write(daemon, f"k{i:03}")
        self.wait(lambda: daemon.get(GROUP)["conflicts"] == 105, "conflicts")
        self.make_dead_letter(daemon, "stuck")
        self.visit()
        self.wait_text("105 conflicts wait for a person", "#attention")
        self.wait_text("The first 100 of a kind; there may be more.", "#review")
        self.assertEqual(len(self.browser.find_elements(By.CSS_SELECTOR, "#review li")), 101)
        self.assertIn("dead letter stuck at b", self.text("#review li"))
        self.check_console()


class Restored(Browsed):
    def ask_for_prefix(self, prefix, at):
        self.find("#restore-prefix").clear()
        self.run_script("document.getElementById('restore-at').value = arguments[0]",
                        datetime.fromtimestamp(at).isoformat(timespec="seconds"))
        self.find("#restore-prefix").send_keys(prefix, Keys.ENTER)

    def test_an_older_version_is_looked_up_and_restored_by_the_keyboard_alone(self):
        self.config(group=VERSIONS)
        daemon = self.start().wait_ready()
        self.write(daemon, "plan", b"by plane")
        self.write(daemon, "plan", b"oops")
        self.visit()
        self.find("#versions-key").send_keys("pla", Keys.ENTER)
        self.wait_text("There is no version of pla.", "#versions")
        self.wait(lambda: not self.text("#versions [aria-busy]"), "it can be asked again")
        self.press("n", Keys.ENTER)
        self.wait_text("plan has 2 versions.", "#said")
        self.assertRegex(self.text("#versions .rows"), r"(?s)plan: 4 B, .* current.*plan: 8 B, .*until ")
        self.tab_to(self.find("[data-action=restore-version]").get_attribute("aria-label"))
        self.press(Keys.ENTER)
        self.wait_text("plan (8 B, written ", "dialog[open]")
        self.assertEqual(self.read("a", "plan"), b"oops")
        self.tab_to("Restore it now")
        self.press(Keys.ENTER)
        self.wait_text("plan is restored.", "#said")
        self.assertEqual(self.read("a", "plan"), b"by plane")
        self.assertEqual(len(self.browser.find_elements(By.CSS_SELECTOR, "#versions li")), 3)
        self.check_console()

    def test_a_prefix_shows_its_plan_and_is_restored_when_confirmed(self):
        self.config(group=VERSIONS)
        daemon = self.start().wait_ready()
        keys = [f"db/{i:02}" for i in range(25)]
        for key in (*keys, "other"):
            self.write(daemon, key, b"old")
        before = int(time.time()) + 1
        time.sleep(1.1)
        for key in (*keys, "db/later", "other"):
            self.write(daemon, key, b"oops")
        self.visit()
        self.ask_for_prefix("none/", before)
        self.wait_text("Nothing to restore", "dialog[open]")
        self.press(Keys.ESCAPE)
        self.find("#restore-newer").click()
        self.ask_for_prefix("db/", before)
        self.wait_text("25 keys to restore, 1 key to remove.", "dialog[open]")
        for part in ("A dry run: nothing was restored yet.", "db/00: 3 B, written ", "and 6 more"):
            self.assertIn(part, self.text("dialog"))
        self.shot("restore")
        self.assertEqual(self.read("a", "db/00"), b"oops")
        self.find("dialog button.danger").click()
        self.wait_text("26 keys are as they were.", "dialog[open]")
        self.assertEqual({self.read("a", key) for key in keys}, {b"old"})
        self.assertEqual((os.path.exists(self.path("a", "db/later")), self.read("a", "other")), (False, b"oops"))
        self.check_console()

    def test_a_restore_goes_page_by_page_and_names_what_has_failed(self):
        self.config(group=VERSIONS)
        self.start().wait_ready()
        self.visit()
        self.run_script("""
            const real = fetch, version = {size: 1, written: '2026-01-01T00:00:00Z'};
            window.fetch = async (path, options) => {
              if (!path.endsWith('/restore')) return real(path, options);
              const {start_after: after, dry_run: dry} = JSON.parse(options.body);
              const step = {key: after ? 'b' : 'a', action: 'restore', version};
              if (after && !dry) step.error = 'there is no room';
              return new Response(JSON.stringify({steps: [step], next: after ? '' : 'a'}));
            };""")
        self.ask_for_prefix("", time.time())
        self.wait_text("2 keys to restore.", "dialog[open]")
        self.find("dialog button.primary").click()
        self.wait_text("Not all is restored", "dialog[open]")
        for part in ("1 key is as it was.", "1 key has failed:", "b: there is no room"):
            self.assertIn(part, self.text("dialog"))

    def test_a_group_that_keeps_none_says_so(self):
        self.config()
        self.start().wait_ready()
        self.visit()
        self.ask_for_prefix("db/", time.time())
        self.wait_text("keep_versions", "dialog[open] [role=alert]")


class Acted(Browsed):
    def test_a_switchover_shows_its_plan_and_is_done_when_confirmed(self):
        self.config()
        daemon = self.start().wait_ready()
        self.write(daemon, "k")
        self.wait_settled(daemon)
        self.visit()
        self.wait_text("Switch over", "#moves")
        Select(self.find("#to")).select_by_value("c")
        self.find("button[data-kind=switchover]").click()
        self.wait_text("Switch over from a to c?", "dialog[open]")
        self.assertIn("A dry run: nothing has changed yet.", self.text("dialog"))
        self.assertIn("At risk: nothing.", self.text("dialog"))
        self.shot("plan")
        self.assertEqual(daemon.get(GROUP)["primary"], "a")
        self.tab_to("Switch over to c now")
        self.press(Keys.ENTER)
        self.wait_text("c is the primary now", "dialog[open]")
        self.assertEqual(daemon.get(GROUP)["primary"], "c")
        self.tab_to("Close")
        self.press(Keys.ENTER)
        self.wait_text("The config names a.", "li[data-key=primary]")
        self.wait_text("c is no target now", "#charts")
        self.wait_settled(daemon)
        self.find("button[data-kind=failback]").click()
        self.wait_text("Fail back from c to a?", "dialog[open]")
        self.press(Keys.ESCAPE)
        self.assertEqual(daemon.get(GROUP)["primary"], "c")
        self.find("button[data-kind=failback]").click()
        self.wait_text("Fail back from c to a?", "dialog[open]")
        self.find("dialog button.primary").click()
        self.wait_text("a is the primary now", "dialog[open]")
        self.assertEqual(daemon.get(GROUP)["primary"], "a")
        self.check_console()

    def test_a_failover_warns_where_the_primary_answers(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        self.visit()
        self.wait_text("Fail over", "#moves")
        Select(self.find("#to")).select_by_value("b")
        self.find("button[data-kind=failover]").click()
        self.wait_text("a answers. A switchover loses nothing", "dialog[open]")
        self.assertEqual(daemon.get(GROUP)["primary"], "a")
        self.find("dialog button.danger").click()
        self.wait_text("b is the primary now", "dialog[open]")
        self.assertEqual(daemon.get(GROUP)["primary"], "b")
        self.check_console()

    def test_a_plan_names_what_is_at_risk_and_says_when_that_is_not_all(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        self.visit()
        self.wait_text("Fail over", "#moves")
        plan = {"from": "a", "to": "b", "epoch": 2, "kind": "failover", "lacking": 30, "backfilled": 5,
                "exact": False, "dry_run": True,
                "at_risk": [{"key": f"<b>{i}", "version": "v", "removal": i == 0} for i in range(25)]}
        self.run_script("""
            const plan = arguments[0], real = fetch;
            window.fetch = (path, options) => (path.endsWith('/failover')
              ? Promise.resolve(new Response(JSON.stringify(plan))) : real(path, options));""", plan)
        self.find("button[data-kind=failover]").click()
        self.wait_text("At risk: 25 writes.", "dialog[open]")
        shown = self.text("dialog")
        for part in ("b lacks now 30 keys; 5 of them could be given by others.", "<b>0 (removal)",
                     "<b>19", "and 5 more", "Not exact"):
            self.assertIn(part, shown)
        self.assertNotIn("<b>20", shown)
        self.shot("failover")
        self.check_console()

    def test_a_move_that_cannot_be_says_why(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        daemon.ask("POST", GROUP + "/targets/b/pause")
        self.visit()
        self.wait_text("Switch over", "#moves")
        Select(self.find("#to")).select_by_value("b")
        self.find("button[data-kind=switchover]").click()
        self.wait_text("That did not work", "dialog[open]")
        self.assertIn("b", self.text("dialog [role=alert]"))

    def test_a_job_begins_and_tells_how_it_ended(self):
        self.config()
        daemon = self.start().wait_ready()
        self.write(daemon, "k")
        self.wait_settled(daemon)
        with open(self.path("b", "k"), "w", encoding="utf-8") as file:
            file.write("damaged")
        self.visit()
        self.wait_text("None since the daemon began.", "#jobs")
        self.find("#jobs button[type=submit]").click()
        self.wait_text("verify of b", "#jobs")
        self.wait_text("not all well", "#jobs")
        self.assertIn("1 finding;", self.text("#jobs"))
        self.assertIn("1 different", self.text("#jobs"))
        self.check_console()

    def test_a_node_offers_no_action_on_another_region(self):
        self.config()
        group = self.start().wait_ready().get(GROUP)
        self.visit()
        group["primary"] = None
        group["targets"][1]["remote"] = True

        def panel(name):
            return self.module(f"{name}.js", f"""
                const state = {{role: 'operate', detail: {{}}, jobs: []}};
                return m.{name}Panel({json.dumps(group)}, state).map((e) => e?.textContent).join()""")

        self.assertIn("Pause b", panel("targets"))
        self.assertNotIn("Pause c", panel("targets"))
        self.assertIn("ask the daemon of c", panel("targets"))
        self.assertNotIn("Begin", panel("jobs"))


class Connected(Browsed):
    def test_a_daemon_that_dies_is_missed_at_once_and_the_page_recovers(self):
        self.config()
        daemon = self.start().wait_ready()
        self.visit()
        self.wait_text("All is well", "h1")
        daemon.process.kill()
        daemon.process.wait()
        began = time.monotonic()
        self.wait_text("The daemon does not answer since", "#connection")
        self.assertLess(time.monotonic() - began, 3)
        self.assertEqual(self.text("h1"), "Nobody knows how things stand")
        self.assertEqual(self.run_script("return document.querySelectorAll('[data-action=pause]').length"), 0)
        self.shot("away")
        time.sleep(1)
        daemon = self.start().wait_ready()
        daemon.ask("POST", GROUP + "/targets/c/pause")
        self.wait_text("paused by an operator", "#attention")
        self.assertEqual(self.text("#connection"), "")
        self.check_console(allowed=["net::ERR_"])

    def test_a_daemon_that_hangs_is_told_from_one_that_is_well(self):
        self.config()
        daemon = self.start().wait_ready()
        self.visit()
        self.wait_text("All is well", "h1")
        daemon.process.send_signal(signal.SIGSTOP)
        try:
            self.wait_text("it does not answer", "#connection")
        finally:
            daemon.process.send_signal(signal.SIGCONT)
        self.wait_text("All is well", "h1")
        self.assertEqual(self.text("#connection"), "")

    def test_a_token_is_asked_for_and_kept_by_the_tab_alone(self):
        self.config(api='read_token = "look"\noperate_token = "act"\n')
        self.start().wait_ready()
        self.visit("This daemon wants a token")
        self.assertNotIn("Regions", self.text())
        self.shot("login")
        self.press("wrong", Keys.ENTER)
        self.wait_text("The daemon does not know this token.", "#token-note")
        self.assertEqual(self.run_script("return document.activeElement.id"), "token")
        self.press("look", Keys.ENTER)
        self.wait_text("Regions of g")
        self.wait_text("may only look", "#session")
        self.assertIn("This token may only look", self.text("#moves"))
        self.assertEqual(self.run_script(
            "return [...document.querySelectorAll('main button')].filter((b) => b.offsetParent)"
            ".map((b) => b.innerText)"), ["Look up"])
        self.browser.refresh()
        self.wait_text("Regions of g")
        self.find("[data-action=logout]").click()
        self.wait_text("This daemon wants a token")
        self.press("act", Keys.ENTER)
        self.wait_text("Pause b")
        kept = self.run_script("return [localStorage.length, document.cookie, location.href]")
        self.assertEqual(kept, [0, "", f"http://127.0.0.1:{self.port}/"])
        self.check_console(allowed=["401 (Unauthorized)"])


class Databases(Browsed):
    def test_servers_of_postgresql_are_shown_as_they_are(self):
        self.addCleanup(Servers.forget)
        servers = self.enterContext(Servers("ab"))
        port = free_port()
        self.config()
        with open(self.path("godwit.toml"), "a", encoding="utf-8") as file:
            file.write(f'[postgres.orders]\nservers = {json.dumps(servers.urls)}\netcd = []\n'
                       f'read_write = "127.0.0.1:{port}"\n')
        self.start().wait_ready()
        self.visit()
        primary, standby = (f"#postgres li[data-key='127.0.0.1:{servers[name].port}']" for name in "ab")
        self.wait_text("primary\nhealthy", primary)
        self.wait_text("standby\nhealthy\nLag\n0", standby)
        self.wait_text("orders: no server takes writes", "#attention")  # there is no Patroni to say so
        with socket.create_connection(("127.0.0.1", port)):
            self.wait_text("Sessions\n1", "#postgres li[data-key=clients]")
        self.wait_text("Sessions\n0", "#postgres li[data-key=clients]")
        servers["b"].kill()
        self.wait_text("unknown\nunhealthy", standby)
        self.assertNotIn("Lag", self.text(standby))
        self.wait_text(f"orders: 127.0.0.1:{servers['b'].port} connection to server", "#attention")
        self.shot("postgres")
        self.check_console()


class Pictures(Browsed):
    @unittest.skipUnless(SHOTS, "no --shots")
    def test_what_it_looks_like(self):
        self.config(group=MANUAL + VERSIONS)
        with open(self.path("godwit.toml"), "r+", encoding="utf-8") as file:
            text = file.read()
            for name, region in (("a", "sgp1"), ("b", "nyc3"), ("c", "fra1")):
                text = text.replace(f"[stores.{name}]", f"[stores.{region}]")
                text = text.replace(f'"{name}"', f'"{region}"')
            text = text.replace("[groups.g]", "[groups.backups]")
            file.seek(0)
            file.truncate()
            file.write(text)
        daemon = self.start().wait_ready()
        group = "/api/v1/groups/backups"
        going = True

        def load():
            for i in range(100_000):
                if not going:
                    return
                daemon.ask("PUT", f"{group}/objects/db/{i % 500:05}.bak", os.urandom(20_000 + i * 97 % 90_000))
                time.sleep(0.01 + 0.05 * (i // 200 % 3))

        writer = threading.Thread(target=load)
        writer.start()
        try:
            time.sleep(25)
            daemon.ask("POST", group + "/targets/fra1/pause")
            time.sleep(20)
            daemon.ask("POST", group + "/targets/fra1/resume")
            time.sleep(15)
            with open(self.path("b", "orders.db"), "w", encoding="utf-8") as file:
                file.write("theirs")
            daemon.ask("PUT", group + "/objects/orders.db", os.urandom(80_000))
            time.sleep(2)
            daemon.ask("PUT", group + "/objects/orders.db", os.urandom(90_000))
            daemon.ask("POST", group + "/jobs", json.dumps({"kind": "verify", "target": "fra1"}))
            daemon.ask("POST", group + "/targets/fra1/pause")
            time.sleep(10)
        finally:
            going = False
            writer.join()
        for name, width, scheme in (("light", 1280, "light"), ("dark", 1280, "dark"),
                                    ("phone", 360, "light"), ("phone-dark", 360, "dark")):
            self.emulate(width, 800, scheme)
            self.visit("Regions of backups")
            self.wait_text("orders.db", "#review")
            self.look_up("orders.db")
            Select(self.find("#range")).select_by_value("300000")
            self.run_script("document.activeElement.blur(); document.getElementById('said').textContent = ''")
            time.sleep(0.5)
            self.shot(name)
        self.emulate(1080, 100, "dark")
        self.browser.get("data:text/html;charset=utf-8," + quote(terminal_page(
            "godwit status", in_terminal(GODWIT, "status", "--api", f"http://127.0.0.1:{self.port}"))))
        self.shot("status")


def in_terminal(*command):
    """What the command writes to a terminal."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(command, stdout=theirs)
    os.close(theirs)
    text = b""
    try:
        while chunk := os.read(ours, 65536):
            text += chunk
    except OSError:  # how the end of a terminal shows
        pass
    process.wait()
    os.close(ours)
    return text.decode().replace("\r", "")


def terminal_page(command, text):
    colors = {"1;31": "<b style='color:#ff8a80'>", "32": "<b style='color:#8ad08a'>", "0": "</b>"}
    text = re.sub("\x1b\\[([0-9;]*)m", lambda code: colors[code[1]], html.escape(text, quote=False))
    return ("<body style='margin:0;background:#101418;color:#dde3e8'>"
            f"<pre style='margin:0;padding:16px;font:14px monospace'>$ {command}\n{text}</pre>")


if __name__ == "__main__":
    unittest.main()
