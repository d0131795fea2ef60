"""Node 2 has no state file, so the voters stay known by their addresses. A substitute then votes, and old files must not
confirm any keys, even if the only witness is gone."""
from scenarios.common import substitutes

SETUP = {"state_files": False, "options": {"keep": "kept:*"}}


def play(s):
    s.nodes.kill_all()
    for k in s.nodes.places:
        s.start(k, {} if k == 2 else {"cluster-config-file": "state.%d" % k})
    s.until_voting()
    keys = substitutes.Keys(s, 3)
    with keys.substituted(meets_all=True):
        assert keys.is_overwritten
        s.nodes.kill(2)
        s.start(1)
    assert "old" not in keys.values()
