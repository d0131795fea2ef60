"""recipe.py PAGE PACKAGE: runs each block of the production recipe unchanged, and judges what the applications get."""
import importlib
import os
import re
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

from celery.contrib.testing.worker import start_worker
from django.test import Client as Browser

from machines import Machine

sys.path[1:1] = [str(Path(__file__).resolve().parents[2]), os.getcwd()]
from lib.client import Client  # noqa: E402
from lib.waiting import until  # noqa: E402

READERS = 20
TEXT = Path(sys.argv[1]).read_text()
BLOCKS = dict(re.findall(r'runs it as "(\w+)" -->\n```\w+\n(.*?)```', TEXT, re.S))


def side_by_side(function, arguments):
    with ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(function, arguments))


class Day:
    def __init__(self):
        self.application = Machine("10.0.1.1", is_here=True)
        self.nodes = [Machine(f"10.0.0.{i}") for i in (1, 2, 3)]
        self.first = self.nodes[0]
        self.unused = set(BLOCKS)
        self.browsers = {}

    def block(self, name):
        self.unused.discard(name)
        return BLOCKS[name]

    def info(self, node):
        with Client((node.address, 6379)) as client:
            client("AUTH", os.environ["CORRAL_PASSWORD"])
            return client.info("everything")

    def is_settled(self):
        wanted = {"cluster_state": "ok", "cluster_members_alive": "3", "kept_protected": "yes"}
        states = self.application.run("echo show stat | nc -U /run/haproxy/admin.sock")
        return len(re.findall(r"corral,node.*,UP,.*L7OK", states)) == 3 and all(
            wanted.items() <= self.info(node).items() for node in self.nodes)

    def systemctl(self, action, nodes):
        side_by_side(lambda node: node.run(f"systemctl {action} corrald"), nodes)
        if action in ("start", "restart"):
            until("the cluster is ready", self.is_settled)

    def log_in(self, name):
        self.browsers[name] = Browser()
        assert self.browsers[name].get(f"/login/{name}").status_code == 200

    def check_site(self):
        def visit(name):
            assert self.browsers[name].get(f"/page/{name}").content == name.encode()
            assert self.browsers[name].get("/user").content == name.encode(), f"{name} was logged out"

        def read(name):
            assert self.shop.memcached_page(name) == name.encode()

        side_by_side(lambda task: task[0](task[1]), [(use, name) for name in self.browsers for use in (visit, read)])

    def run_cron(self):
        """Returns the backups that were set aside so far."""
        self.first.run((self.first.root / "etc/cron.d/corral").read_text().split(" root ")[1])
        return list(self.first.root.glob("var/backups/kept.corral.old-*"))

    # ---- the steps ----

    def install(self):
        for node in self.nodes:
            node.install(sys.argv[2])
            node.run("systemctl start corrald")  # as the package does under systemd
        self.first.run(self.block("secrets"))
        for node in self.nodes[1:]:
            for name in ("secret", "password"):
                shutil.copy(self.first.home / name, node.home)
        assert "failed" in self.first.run(self.block("node"), code=1, ADDRESS=self.first.address, MEMORY="plenty")
        for node in self.nodes:
            node.run(self.block("node"), ADDRESS=node.address, MEMORY="32mb")
        self.first.run("systemctl reload corrald")
        self.first.run(self.block("cron"))

    def connect(self):
        self.application.install()
        self.application.run(self.block("proxy"))
        os.environ["CORRAL_PASSWORD"] = (self.first.home / "password").read_text().strip()
        for name in ("django", "pymemcache"):
            Path(f"page_{name}.py").write_text(self.block(name))
        importlib.invalidate_caches()
        self.shop = importlib.import_module("shop")
        until("the cluster is ready", self.is_settled)
        for i in range(READERS):
            self.log_in(f"user{i}")
        self.check_site()

    def monitor(self):
        status = self.first.run(self.block("status"))
        assert "ok, 3 nodes" in status and "warning" not in status, status
        (self.first.home / "prometheus.yml").write_text(self.block("prometheus"))
        self.first.run("promtool check config prometheus.yml")
        for target in re.findall(r'"(.*?)"', self.block("prometheus")):
            assert b"corral_" in build_opener(ProxyHandler({})).open(f"http://{target}/metrics").read()

    def refuse_others(self):
        assert "unauthenticated" in self.first.run("echo get shop:page:user1 | nc -N 10.0.0.2 11211")
        assert "memcache-trusted-networks" in self.first.run(self.block("status"))
        for request in ("get :1:page:user1", "flush_all"):
            assert "no permission" in self.application.run(f"echo {request} | nc -N 10.0.0.2 11211")
        assert "NOAUTH" in self.application.run("echo dbsize | nc -N 10.0.0.2 6379")

    def fill_cache(self):
        def fill(i):
            for n in range(150):
                assert self.shop.cache.set(f"filler:{i}:{n}", os.urandom(40000), 600)
                assert self.shop.memcached.set(f"filler:{i}:{n}", os.urandom(40000), 600)

        side_by_side(fill, range(10))
        assert all(int(self.info(node)["evicted_keys"]) > 0 for node in self.nodes)
        self.log_in("while-full")
        self.check_site()

    def stampede(self):
        assert set(side_by_side(lambda url: Browser().get(url).content, ["/page/slow1"] * READERS)) == {b"slow1"}
        assert set(side_by_side(self.shop.memcached_page, ["slow2"] * READERS)) == {b"slow2"}
        assert {self.shop.queries["slow1"], self.shop.queries["slow2"]} <= {1, 2}, self.shop.queries

    def crash_each_node(self):
        self.run_cron()
        for node in self.nodes:
            self.systemctl("crash", [node])
            side_by_side(lambda step: step(), [self.check_site, lambda: self.shop.mail.delay(node.address)])
            self.systemctl("start", [node])
        assert not self.run_cron(), "a backup was set aside, although all keys had a replica"

    def stop_all_nodes(self):
        self.systemctl("stop", self.nodes)
        self.systemctl("start", self.nodes)
        self.check_site()
        assert not self.run_cron(), "a backup was set aside, although the nodes had saved their keys"

    def restore_after_power_cut(self):
        self.systemctl("crash", self.nodes)
        self.systemctl("start", self.nodes)
        for i in range(2 * READERS):
            self.log_in(f"later{i}")
        (old,) = self.run_cron()
        assert '"celery" was skipped' in self.first.run(self.block("restore").replace("kept.corral", old.name), code=1)
        self.first.run(self.block("queue").replace("kept.corral", old.name))
        self.check_site()

    def run_jobs(self):
        wanted = {*self.browsers, *(node.address for node in self.nodes)}
        with start_worker(self.shop.jobs, perform_ping_check=False, queues=["celery", "celery:restored"]):
            until("all jobs have run", lambda: set(self.shop.mailed) == wanted)


def main():
    day = Day()
    try:
        for step in (day.install, day.connect, day.monitor, day.refuse_others, day.fill_cache, day.stampede,
                     day.crash_each_node, day.stop_all_nodes, day.restore_after_power_cut, day.run_jobs):
            print(step.__name__, flush=True)
            step()
    except Exception:
        for node in day.nodes:
            print(node.address, node.run("tail -n 12 /run/corrald.log || true"), sep="\n")
        raise
    assert not day.unused and TEXT.count("```") == 2 * len(BLOCKS), "the page has a block that was not run"


main()
