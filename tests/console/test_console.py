"""The console of `cfs-master dev`, as an operator uses it. The tests run in order."""

import http.server
import json
import os
import shlex
import signal
import subprocess
import threading
import unittest
import urllib.parse
import urllib.request

from selenium.webdriver.common.keys import Keys

from .browser import DESKTOP, LISTS, PHONE, Browser

PROGRAM = os.environ.get("CFS_MASTER", "target/debug/cfs-master")
NET = 79
MASTERS = [f"127.0.{NET}.{n}:17010" for n in (1, 2, 3)]
DEAD, DRAINED = f"127.0.{NET}.101:17310", f"127.0.{NET}.102:17310"
HOSTILE = "<img src=x onerror=alert(1)>\"'&amp;$(id)?%/\N{FISH}"
OUTAGE = "[data-code=NODE_DOWN]"
PAGES = [*LISTS, f"nodes/{DEAD}", "volumes/demo", "partitions/data/1", "partitions/meta/1"]


def get(path, **params):
    url = f"http://{MASTERS[0]}{path}?{urllib.parse.urlencode(params)}"
    with urllib.request.urlopen(url, timeout=60) as response:
        reply = json.load(response)
    assert reply["code"] == 0, reply
    return reply["data"]


def ctl(*words, token=""):
    env = os.environ | {"CFS_MASTER_ADDR": ",".join(MASTERS), "CFS_TOKEN": token}
    done = subprocess.run([PROGRAM, "ctl", *words], env=env, capture_output=True, text=True)
    assert done.returncode in (0, 1), done
    return done.stdout.strip()


class Proxy(http.server.BaseHTTPRequestHandler):
    """Serves a master below /ops/cubefs, and nothing elsewhere."""

    def do_GET(self):
        if not self.path.startswith("/ops/cubefs"):
            return self.send_error(404)
        url = f"http://{MASTERS[1]}{self.path.removeprefix('/ops/cubefs')}"
        with urllib.request.urlopen(urllib.request.Request(url, headers=self.headers)) as reply:
            self.send_response(reply.status)
            for header in reply.getheaders():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(reply.read())

    def log_message(self, *_):
        pass


class Console(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        command = [PROGRAM, "dev", "--net", str(NET)]
        cls.dev = cls.enterClassContext(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        cls.addClassCleanup(cls.dev.wait)
        cls.addClassCleanup(cls.dev.send_signal, signal.SIGINT)
        assert any(" is the leader" in line for line in cls.dev.stdout)
        cls.tell("add\nadd")
        for name in ("photos", "logs"):
            get(
                "/admin/createVol",
                name=name,
                owner="web",
                capacity=50,
                dpCount=20,
                description=HOSTILE,
            )
        cls.browser = Browser(f"http://{MASTERS[2]}/")
        cls.addClassCleanup(cls.browser.driver.quit)
        # The audit page is for operators.
        cls.browser.open("")
        token = ctl("token", "create", "console", "--role", "operator")
        cls.browser.run("sessionStorage.setItem('token', arguments[0])", token)

    @classmethod
    def tell(cls, line):
        print(line, file=cls.dev.stdin, flush=True)

    def check_pages(self, name, pages):
        it = self.browser
        for page in pages:
            it.open(page)
            self.assertEqual(
                it.run("return document.querySelector('#alert').textContent"), "", page
            )
            self.assertNotRegex(it.find("main").text, r"undefined|NaN|\[object|^$", page)
            self.assertEqual(it.count("img"), 0, page)
            colours = set()
            for size, scheme in ((PHONE, "dark"), (DESKTOP, "light")):
                it.emulate(size, scheme)
                it.screenshot(f"{name}-{size[0]}-{page}")
                self.assertLessEqual(it.run("return document.body.scrollWidth"), size[0], page)
                colours.add(it.find("body").value_of_css_property("background-color"))
            self.assertEqual(len(colours), 2)
            self.assertEqual(it.driver.get_log("browser"), [], page)

    def test_1_every_page_shows_a_healthy_cluster(self):
        ctl("scrub", "demo", "--wait")
        self.browser.open("")
        self.browser.find("h1", "Healthy")
        self.check_pages("healthy", PAGES)

    def test_2_search_and_sort_work_by_keyboard_and_are_in_the_address(self):
        it = self.browser
        it.open("volumes")
        it.press("/", "web")
        it.find("tbody tr:first-child", "photos")
        it.press(Keys.TAB, Keys.ENTER)
        it.find("tbody tr:first-child", "logs")
        it.press(Keys.ENTER)  # The focus has survived the update.
        it.find("th[aria-sort=descending]", "Name")
        it.driver.refresh()
        it.find("tbody tr:first-child", "photos")
        self.assertEqual(it.count("tbody tr"), 2)
        it.open("partitions?partitions.sort=-id")
        it.find("a", "Next").click()
        it.find("tbody tr:last-child a", "data 1")

    def test_3_it_works_below_a_proxy_path(self):
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
            threading.Thread(target=proxy.serve_forever, daemon=True).start()
            for end in ("", "/"):
                self.browser.open("nodes", f"http://127.0.0.1:{proxy.server_port}/ops/cubefs{end}")
                self.browser.find("td a", DEAD).click()
                self.browser.find("#disks", "/disk1")
            self.browser.open("")
            proxy.shutdown()

    def test_4_a_problem_leads_to_its_node_and_partition(self):
        it = self.browser
        self.tell(f"down {DEAD}")
        it.open("")
        it.find(OUTAGE, "PARTITION_SHORT")
        ctl("node", "drain", DRAINED)
        it.find("#work .work", f"Drain {DRAINED}")
        self.assertEqual(it.count("#work .bar"), 1)
        for part in (OUTAGE, "#capacity", "#work"):
            box = it.find(part).rect
            self.assertLess(box["y"] + box["height"], DESKTOP[1], part)
        it.find(f"{OUTAGE} a", DEAD).click()
        it.find("main .card", "It has been unreachable")
        it.find(".command button").click()
        copied = shlex.split(it.run("return getSelection().toString()"))
        self.assertRegex(ctl(*copied[2:], "--dry-run"), "quorum|appends would fail")
        it.find("#partitions tbody a").click()
        it.find("main li", f"replica on {DEAD}: its node has been unreachable")
        it.find("#replicas .badge.bad", "down")
        it.find("nav a", "Events").click()
        it.find("td", f"node is down: {DEAD}")
        it.find("nav a", "Moves").click()
        number = it.find("tbody a").text
        self.check_pages("failure", [*PAGES, f"moves/{number}"])

    def test_5_hostile_names_stay_text(self):
        it, node = self.browser, f"127.0.{NET}.250:17310"
        get(
            "/dataNode/add",
            addr=node,
            zoneName=HOSTILE,
            mediaType=1,
            heartbeatPort=1,
            replicaPort=2,
        )
        ctl("autopilot", "hold", "--reason", HOSTILE)
        ctl("mute", "DISK_FULL", "--reason", HOSTILE)
        pages = ["", f"nodes?nodes={urllib.parse.quote(HOSTILE)}", "autopilot", "audit", "events"]
        for page in pages:
            it.open(page)
            it.find("main", HOSTILE)
        it.open("")
        it.find(f"{OUTAGE} a", node).click()
        it.find("dd", HOSTILE)
        self.check_pages("hostile", pages)
        it.open(f"volumes/{urllib.parse.quote(HOSTILE, safe='')}")
        it.find("#alert", 'there is no volume "<img')
        line = it.run("return ctl('fsck', arguments[0]).firstChild.textContent", HOSTILE)
        self.assertEqual(shlex.split(line)[3:], [HOSTILE])

    def test_6_the_charts_survive_a_restart_of_the_leader(self):
        self.browser.open("")
        self.browser.find(".chart")
        self.assertEqual(self.browser.count(".chart"), 5)
        first = get("/status/history")[0]
        self.assertTrue(first["Used"] and first["RequestsPerSec"] and first["P99Micros"], first)
        leader, other, _ = sorted(get("/status")["Masters"], key=lambda it: not it["Leads"])
        # A master fetches the history when it starts, and then every minute.
        for master in (other, leader):
            self.tell(f"stop {master['ID']}\nstart {master['ID']}\nadd")
            self.assertTrue(
                any(f".10{7 + master['Leads']}:17310 has joined" in it for it in self.dev.stdout)
            )
            ctl("master", "list", "--wait")
            ctl("master", "transfer-leader", master["Addr"])
            self.browser.open("masters")
            self.browser.find(".chart")
            self.assertEqual(get("/status/history")[0], first)

    def test_7_it_asks_for_a_token_under_enforce(self):
        it = self.browser
        admin, reader = (
            ctl("token", "create", role, "--role", role) for role in ("admin", "reader")
        )
        ctl("protect", "enforce", "--force", token=admin)
        it.run("sessionStorage.clear()")
        it.open("volumes")
        self.assertEqual(it.count("main *"), 0)
        it.find("#token").send_keys(reader, Keys.ENTER)
        it.find("td", "photos")
        it.find("nav a", "Audit").click()
        it.find("#alert", "operator")
        it.find("#token").send_keys(admin, Keys.ENTER)
        it.find("td", "/protection/set")

    def test_8_a_survivor_tells_that_the_quorum_is_lost(self):
        self.tell("stop 1\nstop 2")
        self.browser.find(".problem", "1 of 3 can vote")
        self.browser.find("h2", "Last known state")
        self.assertEqual(self.browser.count("#masters .badge.bad"), 2)

    def test_9_old_data_is_marked_when_the_master_is_gone(self):
        self.tell("stop 3")
        self.browser.find("#alert", "The data below is from")
        self.browser.find("header .badge", "unknown")
