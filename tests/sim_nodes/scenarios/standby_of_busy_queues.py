"""Lists that stay at the joint node survive its crash, and that of their home. No job is in both lists, or in neither."""
from scenarios.common import standbys

SETUP = {**standbys.SETUP, "workers": 2}


def play(s):
    for role in 0, 1:
        standbys.begin(s)
        joint, home = pair = standbys.distant_home(s)
        waiting, working = s.key_of(home, "kept:waiting%d:" % role), s.key_of(joint, "kept:working%d:" % role)
        client = s.client(s.nodes.standby_of(joint))
        assert client("RPUSH", waiting, *range(300)) == 300
        for job in range(100):
            assert client("LMOVE", waiting, working, "LEFT", "RIGHT") == str(job)
        standbys.crash(s, pair[role])
        assert client("LRANGE", working, 0, -1) + client("LRANGE", waiting, 0, -1) == list(map(str, range(300)))
        s.start(pair[role])
