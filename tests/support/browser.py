"""Drives the console in headless Chromium.

Selenium is imported late, so that pytest can collect the tests when Selenium is not installed.
"""

import os
import shutil
from urllib.parse import urlencode

from support.wait import DEFAULT_TIMEOUT, eventually

# Key codes of the WebDriver protocol.
TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"

# Lists the texts whose contrast ratio is below WCAG AA: 4.5, or 3 for large text.
_WEAK_CONTRAST = """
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

# Lists the controls without an accessible name, and the content that is wider than the screen.
_UNUSABLE = """
    return [...document.querySelectorAll('button, a, input, select, progress, table, .card')]
        .filter((e) => {
          const name = e.ariaLabel || e.innerText.trim() || e.labels?.[0]?.innerText;
          return e.offsetParent && (!name || e.getBoundingClientRect().right > arguments[0]);
        }).map((e) => e.outerHTML);"""

# Finds a button or a link by its accessible name, in the open dialog if there is one.
_FIND_CONTROL = """
    const scope = document.querySelector('dialog[open]') ?? document;
    return [...scope.querySelectorAll('button, a')].find((e) =>
        (e.ariaLabel ?? e.innerText.trim()) === arguments[0] && e.ariaBusy !== 'true' &&
        e.ariaDisabled !== 'true');"""


def open_browser():
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service

    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    for argument in (
        "--headless=new",
        "--disable-gpu",
        "--disable-dev-shm-usage",
        "--hide-scrollbars",
        "--no-first-run",
        "--no-proxy-server",
        "--disable-background-networking",
        "--window-size=1280,1000",
        "--force-device-scale-factor=1",
    ):
        options.add_argument(argument)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")
    options.accept_insecure_certs = True  # `godwit init --nodes` creates a private CA.
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    browser = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
    browser.set_script_timeout(DEFAULT_TIMEOUT)
    return browser


class Page:
    """The console of a support.daemon.Daemon."""

    def __init__(self, browser, daemon):
        self.browser, self.daemon = browser, daemon
        self.proxy_url = None  # If set, the console is loaded from this URL.
        self._console = []
        self.emulate(1280, 1000, "light")

    @property
    def url(self):
        return self.proxy_url or self.daemon.url

    def emulate(self, width, height, scheme, scale=1):
        self.width = width
        self.browser.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride",
            {"width": width, "height": height, "deviceScaleFactor": scale, "mobile": False},
        )
        features = {"prefers-color-scheme": scheme, "prefers-reduced-motion": "reduce"}
        self.browser.execute_cdp_cmd(
            "Emulation.setEmulatedMedia",
            {"features": [{"name": name, "value": value} for name, value in features.items()]},
        )

    def load(self, page="", **parameters):
        """Loads a page of the console from scratch."""
        self.browser.get("about:blank")
        self.console_errors().clear()
        self.browser.get(f"{self.url}/#/{page}?{urlencode(parameters)}")

    def visit(self, page="", **parameters):
        """Calls load(), and logs in with the daemon's token if the console asks for a token."""
        self.load(page, **parameters)
        eventually(lambda: self.count("#session, [name=token]"))
        if self.count("[name=token]"):
            self.fill("token", self.daemon.authorization()["Authorization"].split()[1] + ENTER)
            eventually(lambda: self.count("#session"))

    def go(self, page, **parameters):
        """Navigates within the loaded console."""
        self.run_script("location.hash = arguments[0]", f"#/{page}?{urlencode(parameters)}")

    def text(self, selector="body"):
        """Returns the visible text of the matching elements, with single spaces between words."""
        script = "return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText)"
        return " ".join(" ".join(self.run_script(script, selector)).split())

    def run_script(self, script, *arguments):
        return self.browser.execute_script(script, *arguments)

    def module(self, name, script):
        """Runs `script` with the console's module `name` bound to `m`, and returns the result."""
        result = self.browser.execute_async_script(
            "const done = arguments[arguments.length - 1];"
            f"import(new URL('console/{name}', location)).then((m) => {{ {script} }}).then(done,"
            "(e) => done('failed: ' + e))"
        )
        assert not (isinstance(result, str) and result.startswith("failed")), result
        return result

    def wait_text(self, text, selector="body"):
        def is_shown():
            assert text in self.text(selector), f"no {text!r} in {selector}:\n{self.text()}"
            return True

        eventually(is_shown)

    def find(self, selector):
        """Waits for an element and returns it."""
        return eventually(lambda: self.browser.find_elements("css selector", selector))[0]

    def count(self, selector):
        return len(self.browser.find_elements("css selector", selector))

    def click(self, name):
        """Waits until the button or link with this accessible name can be clicked, and clicks it."""
        from selenium.common.exceptions import WebDriverException

        def is_clicked():
            control = self.run_script(_FIND_CONTROL, name)
            assert control, f"no control {name!r}:\n{self.text()}"
            # A mouse click could miss, because live data moves the control at any time.
            self.run_script("arguments[0].focus(); arguments[0].click()", control)
            return True

        eventually(is_clicked, ignoring=(WebDriverException,))

    def confirm(self, text, button):
        """Waits for a dialog that shows `text`, and clicks its `button`."""
        self.wait_text(text, "dialog[open]")
        self.click(button)

    def fill(self, name, text):
        self.find(f"input[name={name}]").send_keys(text)

    def select(self, value):
        # Preact omits the attribute `value` if the option's text is the same.
        path = f"//option[@value='{value}' or (not(@value) and .='{value}')]"
        eventually(lambda: self.browser.find_elements("xpath", path))[0].click()

    def press(self, *keys):
        from selenium.webdriver import ActionChains

        ActionChains(self.browser).send_keys(*keys).perform()

    def focused(self):
        return self.run_script(
            "const e = document.activeElement;"
            "return e.getAttribute('aria-label') ?? e.innerText ?? ''"
        )

    def tab_to(self, text):
        """Presses Tab until the element named `text` has a visible focus."""
        for _ in range(80):
            self.press(TAB)
            if self.focused().strip() == text:
                outline = self.run_script(
                    "return getComputedStyle(document.activeElement).outlineStyle"
                )
                assert outline != "none", text
                return
        raise AssertionError(f"the Tab key never reaches {text!r}:\n{self.text()}")

    def check_accessibility(self):
        """Checks the contrast, the names of the controls, and that the page fits the screen."""
        assert self.run_script(_WEAK_CONTRAST) == []
        assert self.run_script(_UNUSABLE, self.width) == []
        assert self.run_script("return document.documentElement.scrollWidth") <= self.width
        return True

    def console_errors(self):
        """Returns the errors and warnings in the browser's console since load()."""
        self._console += [
            line["message"]
            for line in self.browser.get_log("browser")
            if line["level"] in ("SEVERE", "WARNING")
        ]
        return self._console

    def check_console(self, allowed=()):
        """Asserts that every console error contains one of the `allowed` strings."""
        errors = [
            line for line in self.console_errors() if not any(each in line for each in allowed)
        ]
        assert not errors, errors
