"""A node cannot know whether a crash has lost a client's write. So WAIT returns 0, although all are protected again."""
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    own, (other, never_stored) = s.key_of(1, "kept:"), s.some_keys_of(4, 2, "kept:")
    alone, in_pipeline, in_parts, has_waited, reader = (s.client(1) for _ in range(5))
    assert alone("SET", other, "value") == in_parts("MSET", own, "value", other, "value") == "OK"
    assert in_pipeline.pipeline([["SET", other, "value"]] * 3) == ["OK"] * 3
    assert has_waited.pipeline([["SET", other, "value"], ["WAIT", 1, 0]]) == ["OK", 1]
    assert reader("GET", other) == "value"
    s.nodes.kill(4)
    s.until_agreed()
    standbys.until_protected(s)
    assert s.ask(1, "CORRAL", "WHY", never_stored).endswith("and that node had no valid replica")
    for client in alone, in_pipeline, in_parts:
        assert client("WAIT", 1, 100) == client("WAIT", 1, 0) == 0
        assert client.pipeline([["SET", own, "value"], ["WAIT", 1, 0]]) == ["OK", 1]
    assert has_waited("WAIT", 1, 0) == reader("WAIT", 1, 0) == 1
