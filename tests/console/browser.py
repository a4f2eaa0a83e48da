"""Headless Chromium, with the console of one master."""

import os
import shutil
from pathlib import Path

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException, TimeoutException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

DESKTOP, PHONE = (1400, 900), (390, 844)
LISTS = ["", "nodes", "volumes", "partitions", "moves", "autopilot", "scrub", "masters", "audit"]
LISTS += ["events"]
# With these, Chromium makes no requests of its own.
QUIET = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-sync",
    "--disable-background-networking",
    "--disable-component-update",
]


class Browser:
    def __init__(self, url):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        # Chromium's sandbox does not work for root.
        for flag in QUIET + ["--no-sandbox"] * (os.geteuid() == 0):
            options.add_argument(flag)
        self.url = url
        self.driver = webdriver.Chrome(
            service=Service(shutil.which("chromedriver")), options=options
        )
        self.run = self.driver.execute_script
        self.emulate(DESKTOP)

    def emulate(self, size, scheme="light"):
        screen = {"width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)
        features = [{"name": "prefers-color-scheme", "value": scheme}]
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})

    def open(self, page, url=None):
        """Loads the console anew, as from a bookmark."""
        self.driver.get("about:blank")
        self.driver.get(f"{url or self.url}#/{page}")
        self.find("body[data-ready]")

    def find(self, selector, text=""):
        """Waits for a visible element that has this text."""

        def look(driver):
            found = driver.find_elements(By.CSS_SELECTOR, selector)
            return next((it for it in found if it.is_displayed() and text in it.text), None)

        try:
            return WebDriverWait(self.driver, 150, 0.1, [StaleElementReferenceException]).until(
                look
            )
        except TimeoutException:
            page = self.run("return document.body.innerText")[:2000]
            raise AssertionError(f"no {selector} with {text!r} in:\n{page}") from None

    def count(self, selector):
        return self.run("return document.querySelectorAll(arguments[0]).length", selector)

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def screenshot(self, name):
        """Saves one if the variable SCREENSHOTS names a directory."""
        if folder := os.environ.get("SCREENSHOTS"):
            Path(folder).mkdir(parents=True, exist_ok=True)
            self.driver.save_screenshot(str(Path(folder, name.replace("/", "-") + ".png")))
