# SPDX-License-Identifier: Apache-2.0
"""Read the site of `make html` in headless Chromium: site_browser.py SITE VERSION SCREENSHOTS."""
import functools
import json
import os
import shutil
import sys
import threading
import unittest
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Callable, List

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

SITE, VERSION, SCREENSHOTS = Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])
DESKTOP_PX, PHONE_PX = 1400, 390


class QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: Any) -> None:
        pass


def program(*names: str) -> str:
    return next(filter(None, map(shutil.which, names)), "") or sys.exit(f"no {names[0]}: run scripts/deps browser")


def start_browser() -> Any:
    options = webdriver.ChromeOptions()
    options.binary_location = program("chromium", "chromium-browser")
    for flag in ("headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking",
                 "disable-component-update", "disable-sync"):
        options.add_argument(f"--{flag}")
    # A request to another host is logged, but never leaves this machine.
    options.add_argument("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
    if os.geteuid() == 0:  # Chromium's sandbox does not start as root
        options.add_argument("--no-sandbox")
    options.set_capability("goog:loggingPrefs", {"browser": "SEVERE", "performance": "ALL"})
    return webdriver.Chrome(service=Service(program("chromedriver")), options=options)


class Manual(unittest.TestCase):
    browser: Any
    origin: str

    @classmethod
    def setUpClass(cls) -> None:
        server = ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(QuietHandler, directory=str(SITE)))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.server_close)
        cls.addClassCleanup(server.shutdown)
        cls.origin = f"http://127.0.0.1:{server.server_port}/"
        cls.browser = start_browser()
        cls.addClassCleanup(cls.browser.quit)
        SCREENSHOTS.mkdir(parents=True, exist_ok=True)

    def tearDown(self) -> None:
        self.browser.save_screenshot(str(SCREENSHOTS / f"{self._testMethodName[len('test_'):]}.png"))
        # Failed requests and script errors both reach the console.
        errors = [entry["message"] for entry in self.browser.get_log("browser")]
        events = [json.loads(entry["message"])["message"] for entry in self.browser.get_log("performance")]
        urls = [event["params"]["request"]["url"] for event in events if event["method"] == "Network.requestWillBeSent"]
        self.assertIn(self.origin, [url[:len(self.origin)] for url in urls])
        self.assertEqual([url for url in urls if url.startswith("http") and not url.startswith(self.origin)], [])
        self.assertEqual(errors, [])

    def open(self, page: str, width_px: int = DESKTOP_PX) -> None:
        # The width is emulated, because a real window cannot be as narrow as a phone.
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                     {"width": width_px, "height": 900, "deviceScaleFactor": 1, "mobile": False})
        self.browser.get(self.origin + page)

    def find(self, selector: str) -> List[Any]:
        return list(self.browser.find_elements(By.CSS_SELECTOR, selector))

    def wait(self, what: str, condition: Callable[[], Any]) -> Any:
        waiting = WebDriverWait(self.browser, 60, ignored_exceptions=[StaleElementReferenceException])
        return waiting.until(lambda _: condition(), f"waited in vain for {what}")

    def tap(self, selector: str, text: str = "") -> None:
        """Click when the element has stopped sliding and nothing covers it."""
        reachable = """const box = arguments[0].getBoundingClientRect();
            const top = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2);
            return arguments[0].contains(top) && !document.getAnimations().length;"""
        self.wait(f"{selector} {text}", lambda: [
            element for element in self.find(selector)
            if text in element.get_attribute("textContent") and self.browser.execute_script(reachable, element)
        ])[0].click()

    def follow(self, target: str) -> None:
        link = f"article a[href='{target}']"
        self.browser.execute_script("arguments[0].scrollIntoView({block: 'center'})", self.find(link)[0])
        self.tap(link)

    def test_front_page(self) -> None:
        self.open("index.html")
        self.assertIn(f"paxshm {VERSION}", self.find("header")[0].text)
        links = [link.get_attribute("href") for link in self.find(".md-nav--primary a:not(.md-logo):not([href^='#'])")]
        pages = [link[len(self.origin):] for link in links]
        self.assertEqual(pages[:3], ["index.html", "docs/jobs.html", "docs/howto.html"])
        self.assertGreater(pages.index("CONTRIBUTING.html"), pages.index("docs/admin.html"))

    def test_three_rules_are_one_list(self) -> None:
        self.open("docs/jobs.html")
        self.assertEqual(len(self.find("#three-rules ~ ol > li")), 3)

    def test_tutorial_leads_to_the_failures(self) -> None:
        self.open("docs/jobs.html")
        self.follow("failures.html")
        self.wait("the page on failures", lambda: self.browser.current_url.endswith("docs/failures.html"))
        self.tap("article a[href='#the-job-is-cancelled-or-reaches-its-time-limit']")
        self.wait("its section", lambda: "The job is cancelled" in "".join(h.text for h in self.find("h3:target")))

    def test_each_command_has_its_own_page(self) -> None:
        for command in ("lock", "once", "why"):
            with self.subTest(command):
                self.open("docs/paxctl.1.html")
                self.follow(f"paxctl-{command}.1.html")
                self.wait("its page", lambda: f"paxctl-{command}(1)" in self.find("article h1")[0].text)

    def test_code_has_colours(self) -> None:
        for page in ("cxx", "fortran", "install", "paxshm_lock.3", "paxctl-lock.1", "python"):
            with self.subTest(page):
                self.open(f"docs/{page}.html")
                colours = self.browser.execute_script(
                    "return [...document.querySelectorAll('pre span')].map(span => getComputedStyle(span).color)")
                self.assertGreater(len(set(colours)), 2)

    def test_tables_have_rules(self) -> None:
        self.open("docs/failures.html")
        self.assertEqual(self.find("article td")[0].value_of_css_property("border-top-style"), "solid")

    def test_search(self) -> None:
        self.open("index.html")
        self.tap("input[name=query]")
        self.wait("the index", lambda: "Type to start" in self.find(".md-search-result__meta")[0].text)
        self.find("input[name=query]")[0].send_keys("PAXSHM_POOL")
        self.wait("the marked word", lambda: "PAXSHM_POOL" in [m.text for m in self.find(".md-search-result mark")])
        self.wait("paxshm-pool(7)", lambda: [
            link for link in self.find(".md-search-result a[href*='paxshm-pool.7.html']")
            if "paxshm-pool(7)" in link.get_attribute("textContent")])

    def test_menu_on_a_phone(self) -> None:
        self.open("index.html", PHONE_PX)
        self.tap("header label[for=__drawer]")
        self.tap(".md-nav--primary label.md-nav__link", "For authors of job scripts")
        self.tap(".md-nav--primary a[href='docs/jobs.html']")
        self.wait("the page on jobs", lambda: self.browser.current_url.endswith("docs/jobs.html"))
        self.assertLessEqual(self.browser.execute_script("return document.documentElement.scrollWidth"), PHONE_PX)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
