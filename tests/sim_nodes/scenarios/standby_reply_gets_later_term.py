"""A node is cut off during a pipeline with a long script. The reply to a write before the script must become void."""
import contextlib

from machine import sleep
from scenarios.common import standbys
from steps import BUSY
from workload import Gone

SETUP = standbys.SETUP
BATCH = 32


def play(s):
    standbys.begin(s)
    (key, other), client, reply = s.some_keys_of(4, 2, "kept:"), s.client(4), None
    assert client("SET", key, "old") == "OK" and standbys.is_protected(s, 4)
    reads = [["GET", other]] * (BATCH - 1)
    with s.cut([4]):
        client.send(["SET", key, "new"], *reads, *reads, ["EVAL", BUSY, 1, other, 2.5], ["PING"])
        sleep(4)
    with contextlib.suppress(Gone):
        reply = client.reply()
    s.until_agreed()
    assert reply != "OK" or s.ask(1, "GET", key) == "new", "an acknowledged write is lost"
