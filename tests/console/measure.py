"""For each page: the time until it is painted, and the leader's CPU while it stays open.

Arguments: the leader's address and process ID. Prints the figures as `ci/measure` reads them.
"""

import json
import math
import os
import sys
import urllib.request
from functools import cache
from pathlib import Path

from .browser import LISTS, Browser

RUNS, REPEATS, REFRESH_S = 5, 30, 10
NOTE_PAINT = """window.painted = new Promise(done => new MutationObserver(() =>
    requestAnimationFrame(() => setTimeout(() => done(performance.now())))
).observe(document, {subtree: true, attributeFilter: ["data-ready"]}))"""
REUSED_FOR = """return [...replies].map(([target, it]) =>
    [target, (it.until - performance.timeOrigin - arguments[0]) / 1000])"""
LEADER, PID = sys.argv[1:]


def get(target):
    request = urllib.request.Request(
        f"http://{LEADER}{target}", headers={"Accept": "application/json"}
    )
    with urllib.request.urlopen(request, timeout=60) as reply:
        return reply.read()


def cpu_s():
    fields = Path(f"/proc/{PID}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@cache
def cost_s(target, run):
    """An upper bound: it includes the leader's other work in the meantime."""
    before = cpu_s()
    for _ in range(REPEATS):
        get(target)
    return (cpu_s() - before) / REPEATS


def measure(browser, page, run):
    browser.open(page)
    assert browser.count("main .card") and not browser.count("#alert:not([hidden])"), page
    painted_ms = browser.run("return painted")
    requests = browser.run(REUSED_FOR, painted_ms)
    if run == 0:
        browser.screenshot(f"large-{page}")
    browser.driver.get("about:blank")
    shares = [
        cost_s(target, run) / (REFRESH_S * max(1, math.ceil(secs / REFRESH_S)))
        for target, secs in requests
    ]
    return painted_ms, 100 * sum(shares)


def main():
    first = json.loads(get("/status/partitions"))["data"]["Partitions"][0]
    pages = {page or "overview": page for page in LISTS} | {
        "one node": f"nodes/{first['Replicas'][0]['Node']}",
        "one volume": f"volumes/{first['Volume']}",
        "one partition": f"partitions/{first['Kind']}/{first['ID']}",
    }
    browser = Browser(f"http://{LEADER}/")
    try:
        browser.driver.execute_cdp_cmd(
            "Page.addScriptToEvaluateOnNewDocument", {"source": NOTE_PAINT}
        )
        for run in range(RUNS):
            print(f"run {run + 1}")
            for name, page in pages.items():
                painted_ms, percent = measure(browser, page, run)
                print(f"* {name}, load: {painted_ms:.0f} ms")
                print(f"* {name}, CPU: {percent:.2f} % of a core", flush=True)
    finally:
        browser.driver.quit()


main()
