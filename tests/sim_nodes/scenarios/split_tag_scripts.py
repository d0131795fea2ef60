"""New scripts write, and then use an undeclared key of the same hash tag, while the joint node has only one of the two keys."""
from scenarios.common.split_tags import roles, script_requests, split_pair


def cross(s, home, form, nodes):
    """Each script begins with the key that the other one needs next."""
    keys, clients = split_pair(s, home), [s.client(k) for k in nodes]
    scripts = [script_requests(clients[0], form, *order) for order in (keys, keys[::-1])]
    with s.routes([(s.joint_node(), home), (home, s.joint_node())], latency=0.01):
        for client, requests in zip(clients, scripts):
            client.send(*requests)
        for client, requests in zip(clients, scripts):
            assert [client.receive() for _ in requests][-1] in (0, [0])
    assert s.read(home, keys) == ["2", "2"]


def harmless_scripts_stay(s, home):
    (key, _), moved = split_pair(s, home), s.total("cluster_joined_keys_taken")
    assert s.ask(home, "EVAL", "return redis.call('INCR', KEYS[1])", 1, key) == 1
    assert s.ask(home, "EVAL", "return redis.call('GET', ARGV[1])", 1, key, key) == "1"
    assert s.total("cluster_joined_keys_taken") == moved


def play(s):
    joint, home, third = roles(s)
    for form in "EVAL", "MULTI", "FCALL":
        for k in home, third:
            cross(s, home, form, (k, joint))
        assert s.cluster_client(home).pipeline(script_requests(s.client(home), form, *split_pair(s, home)))[-1] in (0, [0])
    for k in 1, 2, 3:
        keys, client = split_pair(s, home), s.client(k)
        assert client.pipeline([*script_requests(client, "EVAL", *keys), ["GET", keys[1]]]) == [0, "1"]
    harmless_scripts_stay(s, home)
