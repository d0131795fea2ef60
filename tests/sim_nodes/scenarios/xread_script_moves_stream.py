"""XREAD gets the entry of the script that has moved its stream."""
from scenarios.common import times
from scenarios.common.scripts import FINAL

SETUP = {"nodes": 2}
# After its first write, the script runs on without a break. So XREAD cannot follow its stream before XADD.
SCRIPT = FINAL + "redis.call('SET', KEYS[1], 1) return redis.call('XADD', ARGV[1], '1-1', 'a', 'b')"


def play(s):
    joint, home, key = times.pair(s)
    reader = s.client(home)
    reader.send(["XREAD", "BLOCK", 0, "STREAMS", key, "$"])
    s.until(lambda: s.info(home, "total_blocking_keys") == 1)
    assert s.ask(joint, "EVAL", SCRIPT, 1, "{06S}", key) == "1-1"
    assert reader.receive() == [[key, [["1-1", ["a", "b"]]]]]
