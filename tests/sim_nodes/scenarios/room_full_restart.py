"""Full nodes restart one after the other. The kept keys and the popular ones stay, and new sessions are not refused."""
from scenarios.common import room

SETUP = {"options": {"maxmemory": "8mb", "keep": "session:*", "keep-memory": "2mb", "pack": "no"}}


def play(s):
    sessions, pages = room.names("session:", 1200), room.names("page:", 4000)
    room.store(s, 1, sessions, 4000)
    room.store(s, 1, pages, 4000)
    pages = sorted(set(pages) - set(room.missing(s, 1, pages)))
    popular = pages[::10]
    room.send_all(s, 1, (["GET", key] for key in popular * 4))
    for k in s.nodes.places:
        s.stop(k)
        assert s.logged("cluster_drained complete=1 kept_lost=0", k)
        sessions += room.names("session:during%d:" % k, 20)
        room.store(s, k % 3 + 1, sessions[-20:], 4000)
        s.start(k)
        s.until_voting()
    lost = [len(room.missing(s, 1, keys)) for keys in (sessions, popular, pages)]
    print("lost: %d of %d kept keys, %d of %d keys that were read four times, %d of %d other keys" % (
        lost[0], len(sessions), lost[1], len(popular), lost[2] - lost[1], len(pages) - len(popular)))
    assert lost[0] == 0 and lost[1] <= len(popular) / 100 and lost[2] > len(pages) / 5
