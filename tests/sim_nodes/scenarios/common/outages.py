"""outages.py - for scenarios in which the clients of healthy nodes use the keys of one that fails."""
import contextlib

from machine import Event, now, sleep

TIMEOUT = 0.5  # seconds after which many memcached clients give up a server
FAULTS = ["kill", "freeze", "power cut"]


@contextlib.contextmanager
def failed(s, k, fault):
    if fault == "kill":
        s.nodes.kill(k)
    with s.frozen(k) if fault == "freeze" else s.cut([k]) if fault == "power cut" else contextlib.nullcontext():
        yield
    if fault == "kill":
        s.start(k)
    s.until_voting()


def memcached_get(client, *keys):
    client.write("get " + " ".join(keys))
    found = {}
    while (line := client.line()) != "END":
        assert line.startswith("VALUE"), line
        found[line.split()[1]] = client.line()
    return [found.get(key) for key in keys]


def memcached_set(client, key):
    client.write("set %s 0 0 1\r\nv" % key)
    return client.line()


class Watch:
    """Repeats some requests, and notes when each one began, how long it took, and its reply."""

    def __init__(self, s, requests):
        self.over, self.seen = Event(), {name: [] for name in requests}
        self.threads = [s.meanwhile(lambda pair=pair: self.repeat(*pair)) for pair in requests.items()]

    def repeat(self, name, request):
        while not self.over.wait(0.05):
            began = now()
            reply = request()
            self.seen[name].append((began, now() - began, reply))

    def end(self, seconds):
        sleep(seconds)
        self.over.set()
        for thread in self.threads:
            thread()

    def longest(self, name, since=0):
        return max(took for began, took, _ in self.seen[name] if began >= since)

    def check_prompt(self):
        """Pings can only sample a path, so about one request in some thousands is late before they have shown its losses."""
        for name, seen in self.seen.items():
            late = [(began, took) for began, took, _ in seen if took >= TIMEOUT]
            assert len(late) <= 1, (name, late)

    def replies(self, name):
        return [reply for _, _, reply in self.seen[name]]
