"""Drives the dashboard in headless Chromium.

Selenium is imported late, so that pytest can collect the tests when Selenium is not installed.
"""

import os
import shutil

from support.wait import DEFAULT_TIMEOUT, eventually

# Key codes of the WebDriver protocol.
TAB, ENTER, ESCAPE, SPACE = "\ue004", "\ue007", "\ue00c", "\ue00d"


def open_browser():
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service

    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    for argument in (
        "--headless=new",
        "--disable-gpu",
        "--disable-dev-shm-usage",
        "--no-first-run",
        "--no-proxy-server",
        "--disable-background-networking",
        "--window-size=1280,1000",
        "--force-device-scale-factor=1",
    ):
        options.add_argument(argument)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    browser = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
    browser.set_script_timeout(DEFAULT_TIMEOUT)
    return browser


class Page:
    """The dashboard of the daemon at `url`. screenshot() saves to the directory `screenshots`."""

    def __init__(self, browser, url, screenshots=None):
        self.browser, self.url, self.screenshots = browser, url, screenshots
        self._console = []
        self.emulate(1280, 1000, "light")

    def emulate(self, width, height, scheme):
        self.browser.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride",
            {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500},
        )
        self.browser.execute_cdp_cmd(
            "Emulation.setEmulatedMedia",
            {"features": [{"name": "prefers-color-scheme", "value": scheme}]},
        )

    def visit(self, text="Regions of g"):
        """Loads the page from scratch, and waits until it shows `text`."""
        self.browser.get("about:blank")
        self.console_errors().clear()
        self.browser.get(f"{self.url}/")
        self.wait_text(text)

    def text(self, selector="body"):
        return self.run_script(
            "return document.querySelector(arguments[0])?.innerText ?? ''", selector
        )

    def run_script(self, script, *arguments):
        return self.browser.execute_script(script, *arguments)

    def module(self, name, script):
        """Runs `script` with the dashboard's module `name` bound to `m`, and returns the result."""
        result = self.browser.execute_async_script(
            "const done = arguments[arguments.length - 1];"
            f"import('/dashboard/{name}').then((m) => {{ {script} }}).then(done,"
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
        return self.browser.find_element("css selector", selector)

    def count(self, selector):
        return len(self.browser.find_elements("css selector", selector))

    def click(self, selector):
        """Clicks an element. Retries if the element is missing, or is replaced by a refresh."""
        from selenium.common.exceptions import WebDriverException

        eventually(lambda: self.find(selector).click() or True, ignoring=(WebDriverException,))

    def select(self, selector, value):
        self.click(f"{selector} option[value='{value}']")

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

    def look_up_versions(self, key):
        self.find("#versions-key").send_keys(key, ENTER)
        self.wait_text("current", "#versions .rows")

    def console_errors(self):
        """Returns the errors and warnings in the browser's console since visit()."""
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

    def screenshot(self, name):
        if not self.screenshots:
            return
        os.makedirs(self.screenshots, exist_ok=True)
        height = self.run_script("return document.documentElement.scrollHeight")
        width = self.run_script("return innerWidth")
        self.browser.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride",
            {
                "width": width,
                "height": min(height, 6000),
                "deviceScaleFactor": 1,
                "mobile": width < 500,
            },
        )
        self.browser.execute_async_script(
            "requestAnimationFrame(() => requestAnimationFrame(arguments[0]))"
        )
        self.browser.save_screenshot(os.path.join(self.screenshots, name + ".png"))
