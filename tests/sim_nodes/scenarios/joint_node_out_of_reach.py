"""A key is at the joint node, which its home cannot reach. Requests of a third node for this key do not hang."""
import contextlib

from workload import Gone


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    key = s.key_of(home)
    assert s.ask(third, "EVAL", "return redis.call('SET', KEYS[1], 'first')", 2, key, s.key_of(joint)) == "OK"
    client, requests = s.client(third), [["GET", key], ["SET", key, "second"]] * 4
    with s.cut([home], [joint]), s.within(9):
        client.send(*requests)
        for _ in requests:
            with contextlib.suppress(Gone):
                assert client.receive() is None
    s.until(lambda: s.nodes.ask(third, "GET", key) == "first", 5)
