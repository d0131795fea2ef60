"""Time stands still for a script. Another worker does not remove a key that expires meanwhile."""
import steps

SETUP = {"nodes": 1, "workers": 2}
SLOW = "redis.call('SET', KEYS[1], 5, 'PX', 5)\n" + steps.BUSY.replace("return 1", "return redis.call('INCR', KEYS[1])")


def play(s):
    for n, client in enumerate([s.client(1) for _ in range(4)]):
        assert client("EVAL", SLOW, 1, "key:%d" % n, 0.5) == 6
    s.until(lambda: s.ask(1, "DBSIZE") == 0)
