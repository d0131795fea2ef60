"""drivers.py - applications that use real client libraries, and what they notice. See README.md.

A driver is a small program in tests/clients that sets up one library as docs/CLIENTS.md advises:

    DRIVER LIBRARY MODE TIMEOUT_MS HOST:PORT...

It reads the lines `get KEY` and `set KEY VALUE`, and answers each with one line: `hit VALUE`, `miss`, `stored`, or
`error TEXT`. The modes are `plain` (one address), `sentinel`, `cluster` and `list` (several memcached servers)."""
import collections
import itertools
import os
import pathlib
import subprocess
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES, BUILT = ROOT / "tests/clients", ROOT / "obj/clients"
SPYMEMCACHED = "/usr/share/java/spymemcached.jar"
COMMANDS = {
    "Python": ["/usr/bin/python3", "-B", SOURCES / "python/driver.py"],
    "PHP": ["php", SOURCES / "php/driver.php"],
    "Ruby": ["ruby", SOURCES / "ruby/driver.rb"],
    "Perl": ["perl", SOURCES / "perl/driver.pl"],
    "Node": ["node", BUILT / "node/driver.mjs"],
    "Java": ["java", "-XX:TieredStopAtLevel=1", "-cp", "%s:%s" % (SPYMEMCACHED, BUILT / "java"), "Driver"],
    "Go": [BUILT / "go/driver"],
}
KEYS = 15
PAUSE = 0.1  # seconds between two steps of an application
WRITE_EVERY = 4  # this has no common divisor with KEYS, so that all keys are written
SAME_OUTAGE = 1  # seconds. A shorter time between two errors counts as a time with errors

Request = collections.namedtuple("Request", "verb began ended reply")


def build(languages):
    if "Go" in languages:
        subprocess.run(["go", "build", "-o", BUILT / "go/driver", SOURCES / "go/driver.go"], check=True,
                       env={**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode"})
    if "Java" in languages:
        subprocess.run(["javac", "-cp", SPYMEMCACHED, "-d", BUILT / "java", SOURCES / "java/Driver.java"], check=True)
    if "Node" in languages:
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["bash", "-c", '. "$BATS_TEST_DIRNAME/node_modules.bash"; install_node_modules; '
                            '[ ! -e "$BATS_FILE_TMPDIR/why" ] || { cat "$BATS_FILE_TMPDIR/why"; exit 1; }'], check=True,
                           env={**os.environ, "BATS_TEST_DIRNAME": str(SOURCES), "BATS_FILE_TMPDIR": folder})


class Application(threading.Thread):
    """Reads its keys in turn, and stores a key after a miss. It also writes keys that it has found. If a write fails, it
    tries again for `retry_s` seconds."""

    def __init__(self, name, command, log, retry_s=0):
        super().__init__(name=name, daemon=True)
        self.log, self.retry_s, self.requests, self.is_ending = log, retry_s, [], False
        self.in_step = threading.Lock()
        with open(log, "a") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True)

    def attempt(self, verb, key):
        value = "value-of-" + key
        try:
            print(verb, key, *[value] * (verb == "set"), file=self.process.stdin, flush=True)
            reply = self.process.stdout.readline().strip() or "error the driver has ended"
        except BrokenPipeError:
            reply = "error the driver has ended"
        if reply not in (["stored"] if verb == "set" else ["miss", "hit " + value]) and not reply.startswith("error"):
            return "error wrong reply: " + reply
        return reply

    def ask(self, verb, key):
        began = time.monotonic()
        while (reply := self.attempt(verb, key)) != "stored" and verb == "set" and time.monotonic() < began + self.retry_s:
            time.sleep(PAUSE)
        self.requests.append(Request(verb, began, time.monotonic(), reply))
        return reply

    def run(self):
        for step in itertools.takewhile(lambda _: not self.is_ending, itertools.count()):
            key = "%s:%d" % (self.name, step % KEYS)
            with self.in_step:
                reply = self.ask("get", key)
                if reply == "miss" or (reply.startswith("hit") and step % WRITE_EVERY == 0):
                    self.ask("set", key)
            time.sleep(PAUSE)

    def until_warm(self):
        limit = time.monotonic() + 30
        while [request.reply[:3] for request in self.requests if request.verb == "get"][-KEYS:] != ["hit"] * KEYS:
            assert time.monotonic() < limit, "%s has misses or errors without a fault: %s" % (self.log, self.requests[-6:])
            time.sleep(PAUSE)

    def end(self, origin):
        """A request that still waits gets one more second. The log has the times since `origin`."""
        self.is_ending = True
        self.join(1)
        self.process.kill()
        self.process.wait()
        self.join()
        with open(self.log, "a") as log:
            for request in self.requests:
                if not request.reply.startswith(("hit", "stored")) or request.ended - request.began > 0.2:
                    print("%.2f %.2f %s %s" % (request.began - origin, request.ended - origin, request.verb, request.reply),
                          file=log)


def seconds_with_errors(requests, timeout):
    """Adds up the times from the start of a failed request to its end. A request that takes longer than `timeout` has
    failed, too, so that a library cannot hide an outage by waiting or retrying."""
    total, last = 0, None
    for request in requests:
        if request.reply.startswith("error") or request.ended - request.began > timeout:
            total += request.ended - (last if last is not None and request.began - last < SAME_OUTAGE else request.began)
            last = request.ended
    return total


def hit_percent(requests, begin, end):
    """An error is no hit. An application that hangs all the time has no hits, either."""
    hits = [request.reply.startswith("hit") for request in requests if request.verb == "get" and begin <= request.ended < end]
    return 100 * sum(hits) // max(len(hits), 1)
