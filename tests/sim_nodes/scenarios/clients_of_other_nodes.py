"""At `port`, CLIENT LIST, KILL and UNBLOCK reach the clients of all nodes. At cluster-client-port, they do not."""
import re

SETUP = {"workers": 2}


def named(s, k, name):
    client = s.client(k)
    assert client("CLIENT", "SETNAME", name) == "OK"
    return client, client("CLIENT", "ID")


def names(text):
    return sorted(re.findall(r" name=(\w+)", text))


def play(s):
    (a, a_id), (b, b_id), (c, c_id) = named(s, 1, "a"), named(s, 2, "b"), named(s, 3, "c")
    assert names(a("CLIENT", "LIST")) == ["a", "b", "c"]
    assert names(s.pipeline(2, [["HELLO", 3], ["CLIENT", "LIST", "ID", a_id, c_id]])[1]) == ["a", "c"]
    assert names(s.ask_alone(2, "CLIENT", "LIST")) == ["b"]
    assert s.ask_alone(1, "CLIENT", "KILL", "ID", b_id) == 0
    assert a.error("CLIENT", "LIST", "TYPE", "none") == "ERR Unknown client type 'none'"

    b.send(["BLPOP", s.key_of(3), 0])
    s.until(lambda: "flags=b" in a("CLIENT", "LIST", "ID", b_id))
    assert a.pipeline([["CLIENT", "UNBLOCK", b_id, "ERROR"], ["CLIENT", "UNBLOCK", c_id]]) == [1, 0]
    assert b.error().startswith("UNBLOCKED")

    assert a("MULTI") == "OK" and "transaction" in a.error("CLIENT", "KILL", "ID", b_id)
    assert a.error("EXEC").startswith("EXECABORT")

    address = re.search(r" addr=(\S+)", c("CLIENT", "INFO"))[1]
    assert a("CLIENT", "KILL", address) == "OK" and c.rest() == []
    assert a.error("CLIENT", "KILL", address) == "ERR No such client"

    # This user exists only at node 2, and must not close other connections.
    assert s.ask_alone(2, "ACL", "SETUSER", "guest", "on", "nopass", "+@all", "-client|kill") == "OK"
    assert b("AUTH", "guest", "any") == "OK" and b.error("CLIENT", "KILL", "ID", a_id).startswith("NOPERM")
    assert a("CLIENT", "KILL", "USER", "guest") == 1 and b.rest() == []
    assert a.error("CLIENT", "KILL", "USER", "nobody") == "ERR No such user 'nobody'"

    # The id of an earlier process names nobody.
    s.stop(3)
    s.start(3)
    s.until_voting()
    others = [named(s, 3, "later") for _ in range(100)]
    assert a("CLIENT", "KILL", "ID", c_id) == 0

    # One client needs only its own node. All clients need all nodes, until others have taken over.
    b, b_id = named(s, 2, "b")
    with s.cut([1], [3]):
        with s.within(0.1):
            assert a("CLIENT", "KILL", "ID", b_id) == 1
        assert a.error("CLIENT", "KILL", "TYPE", "pubsub").startswith("CLUSTERDOWN")
    s.until_agreed()
    with s.frozen(2):
        assert a("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "no") > len(others)
        assert a.rest() == others[0][0].rest() == []
