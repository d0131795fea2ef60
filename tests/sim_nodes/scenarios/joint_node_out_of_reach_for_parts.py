"""A key is at the joint node, which its home cannot reach. A third node's requests for it and other keys do not hang."""
import contextlib

from workload import Gone


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    (away, at_home), own = s.some_keys_of(home, 2), s.key_of(third)
    assert s.ask(third, "EVAL", "return redis.call('SET', KEYS[1], 'first')", 2, away, s.key_of(joint)) == "OK"
    s.store(third, [at_home, own], "stays")
    client, keys = s.client(third), [away, at_home, own]
    with s.cut([home], [joint]), s.within(9):
        client.send(*[["MGET", *keys], ["MGET", away, at_home], ["EXISTS", *keys], ["DEL", away, s.key_of(third, "x")]] * 4)
        for _ in range(16):
            with contextlib.suppress(Gone):
                reply = client.receive()
                assert not isinstance(reply, list) or reply[0] is None and reply[2:] in ([], ["stays"]), reply
    s.until(lambda: s.nodes.ask(third, "MGET", at_home, own) == ["stays"] * 2, 5)
