"""A script waits for two items that are moving to its node. Another client has asked for the second one just before, so that
answer arrives while the script waits for the first one."""
from machine import sleep
from scenarios.common.scripts import FINAL

SETUP = {"nodes": 1, "spares": 1, "latency": 0.005}
SCRIPT = FINAL + "redis.call('SET', KEYS[1], 1) return {redis.call('GET', ARGV[1]), redis.call('GET', ARGV[2])}"


def play(s):
    keys = ["key:%d" % n for n in range(4000)]
    s.store(1, keys, "x" * 2000)
    s.start(2, {"cluster-handover-rate": "64kb"})
    s.until_agreed(moving=True)
    reader, client, moving = s.client(2), s.client(2), s.some_keys_of(2, 20)
    for first, second in zip(moving[::2], moving[1::2]):
        written = "{%s}written" % first
        assert client("SET", written, 0) == "OK"
        reader.send(["STRLEN", second])
        sleep(0.001)
        assert client("EVAL", SCRIPT, 1, written, first, second) == ["x" * 2000] * 2
        assert reader.receive() == 2000
    assert s.info(2, "cluster_granules_pulling") > 0
