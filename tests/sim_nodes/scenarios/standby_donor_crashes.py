"""A donor dies while a node joins. Its standby offers the rest, and requests for these lists wait for the offer."""
from scenarios.common import standbys

SETUP = standbys.SLOW_JOIN


def play(s):
    queues = standbys.join_slowly(s)
    keys = queues.at(4)
    queues.push(4, keys[:20])
    assert s.ask(4, "DEL", *keys[:10]) == 10
    queues.jobs.update({key: [] for key in keys[:10]})
    standbys.kill(s, next(k for k in (1, 2, 3) if s.nodes.standby_of(k) != 4))
    client = s.client(4)
    for key in keys[20:60]:
        client.send(["EVAL", "return redis.call('LLEN', KEYS[1])", 1, key])
        assert (reply := client.reply()) == 1 or str(reply).startswith("-CLUSTERDOWN"), reply
    standbys.hurry(s)
    s.until_agreed()
    queues.check()
