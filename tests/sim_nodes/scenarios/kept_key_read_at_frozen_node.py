"""The node of a kept key freezes. Reads of this key fail, while the client's node still serves its own keys."""
from dialects import Error, read_resp
from scenarios.common import kept_reads

SETUP = {"options": {"keep": "kept:*", "cluster-transactions": "split",
                     "cluster-lease-ms": 30000}}  # no other node takes over


def play(s):
    here = s.joint_node()
    frozen, third = (k for k in s.nodes.places if k != here)
    kept, cached, local, other = s.key_of(frozen, "kept:"), s.key_of(frozen), s.key_of(here), s.key_of(third, "kept:")
    s.store(frozen, [kept, cached, local, other], "value")
    with s.frozen(frozen):
        kept_reads.all_fail(s, here, kept, cached, local)
        client = s.client(here)
        assert client("MGET", local, cached, other) == ["value", None, "value"]
        client.send(["MULTI"], ["MGET", other, kept, local], ["STRLEN", other], ["MGET", cached, other], ["EXEC"])
        failed, *rest = [read_resp(client.file) for _ in range(5)][-1]
        assert isinstance(failed, Error) and rest == [b"5", [None, b"value"]], (failed, rest)
