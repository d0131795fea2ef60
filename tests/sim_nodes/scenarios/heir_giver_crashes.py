"""A giver dies while a node joins. Its heir offers the rest, and requests for these lists wait for the offer."""
from scenarios.common import heirs

SETUP = heirs.SLOW_JOIN


def play(s):
    queues = heirs.join_slowly(s)
    keys = queues.at(4)
    queues.push(4, keys[:20])
    assert s.ask(4, "DEL", *keys[:10]) == 10
    queues.jobs.update({key: [] for key in keys[:10]})
    heirs.kill(s, next(k for k in (1, 2, 3) if s.nodes.heir_of(k) != 4))
    client = s.client(4)
    for key in keys[20:60]:
        client.send(["EVAL", "return redis.call('LLEN', KEYS[1])", 1, key])
        assert (reply := client.reply()) == 1 or str(reply).startswith("-CLUSTERDOWN"), reply
    heirs.hurry(s)
    s.until_agreed()
    queues.check()
