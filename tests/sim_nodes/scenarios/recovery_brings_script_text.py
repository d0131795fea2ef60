"""Only the client's node knows a script. It dies when one other node has executed its share of a pipeline. The third node
can still execute its EVALSHA."""
import hashlib

from scenarios.common.spans import INCREMENT, prepare, values, with_requests_locked

SETUP = {"nodes": 4, "options": {"near-copies": 0}}
SCRIPT = INCREMENT + " -- only at node 1"


def play(s):
    s.until_voting()
    keys = prepare(s, "key")
    s.ask(1, "EVAL", SCRIPT, 1, keys[0])
    sha = hashlib.sha1(SCRIPT.encode()).hexdigest()
    requests = [["INCR", keys[1]], ["EVALSHA", sha, 1, keys[2]], ["INCR", keys[0]]] * 2
    with with_requests_locked(s, requests, [3]), s.cut([1], [3]):
        s.nodes.kill(1)
    assert (found := values(s, 4, keys[1:])) == ["3", "3"], found
