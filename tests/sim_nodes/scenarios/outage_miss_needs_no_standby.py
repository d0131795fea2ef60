"""The standby of node 1 freezes while the keep rules change, and many writes wait for it.
The misses for the standby's cache keys must not wait for these writes."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    standby = s.nodes.standby_of(1)
    cached, kept = s.some_keys_of(standby, 200), s.some_keys_of(1, 2000, "kept:")
    reader, writer, operator = s.client(1), s.client(1), s.client(1)
    assert reader("GET", cached[0]) is None
    with s.frozen(standby):
        writer.send(*(["SET", key, "value"] for key in kept))
        sleep(0.01)
        operator.send(["CONFIG", "SET", "keep", "kept:* other:*"])
        with s.within(0.6):
            assert set(reader.pipeline(["GET", key] for key in cached)) == {None}
