"""A write has its locks. Then its client is killed, or a cut link makes its pipeline fail. It still reaches all keys."""
from machine import sleep
from scenarios.common.spans import KINDS, prepare, values, with_locks

SETUP = {"nodes": 4, "options": {"near-copies": 0}}


def play(s):
    s.until_voting()
    for kind in "mset", "transaction", "pipeline", "mixed":
        keys = prepare(s, "killed:" + kind)
        with with_locks(s, kind, keys, [3]):
            assert s.ask_alone(1, "CLIENT", "KILL", "TYPE", "normal") >= 1
        with s.within(0.2):
            assert (found := values(s, 4, keys)) == ["3"] * 3, (kind, found)
    for nodes in (1, 2, 3), (1, 3, 1, 3):  # in the second case, only a node without keys can tell node 3
        keys = [s.key_of(k, "cut:%d:%d:" % (len(nodes), n)) for n, k in enumerate(nodes)]
        s.store(1, keys, 1)
        with with_locks(s, "mixed", keys, [3]) as client, s.cut([1], [3]):
            replies = [client.reply() for _ in KINDS["mixed"][0](keys)]
            assert not any("nothing was done" in str(reply) for reply in replies), replies
            assert set(found := values(s, 4, keys)) <= {"3", None}, (nodes, replies, found)
        sleep(5)
