"""After one herd, readers wait only if the value can come in time. The node names the rule that lets them wait longer."""
import re

from scenarios.common.herds import BURST, READERS, Pool, advice, herd, new_key

SETUP = {"nodes": 1, "preempt_max": 0.0002, "options": {"herd-protect": "ruled*"}}


def play(s):
    pool = Pool(s, READERS + 1)
    kinds = [("quick", 0.03, 3), ("usual", 0.15, READERS), ("slow", 0.6, READERS),
             ("ruled-quick", 0.6, 1), ("ruled-slow", 1.5, READERS)]
    for kind, query, expected in kinds:
        herd(s, pool, new_key(s, kind), query, apart=BURST)
        queries, delay = herd(s, pool, new_key(s, kind), query, apart=BURST)
        assert queries == expected and delay < 0.02, (kind, queries, delay)
    assert "quick" not in advice(s)
    assert re.search(r"loads of usual:\* take 1\d\d ms, and without a rule, readers may wait 50 ms.* corral protect 'usual:\*'",
                     advice(s))
    assert "loads of slow:* take 0.6 s, and readers may wait 50 ms" in advice(s)
    assert "loads of ruled-slow:* take 1.5 s, and readers may wait 800 ms" in advice(s)

    timeouts = re.findall(r"at least (\d+) s, and name it: corral protect --client-timeout <time> '(.*)'", advice(s))
    rules = ["%s park %d" % (glob, int(seconds) * 800) for seconds, glob in timeouts]
    s.configure(1, "herd-protect", "; ".join(["usual:*", *rules]))
    assert "herd_advice" not in advice(s)
    for kind, query in ("usual", 0.15), ("slow", 0.6), ("ruled-slow", 1.5):
        assert herd(s, pool, new_key(s, kind), query)[0] == 1
