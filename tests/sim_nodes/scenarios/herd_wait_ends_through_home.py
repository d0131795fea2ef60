"""A read waits for a fill at the joint node, to which the key's home has passed it on. The client's next request ends
this wait. The read gets a miss, and no error."""
SETUP = {"options": {"herd-protect": "page:* park 2000 lease 5000"}}


def play(s):
    joint = s.joint_node()
    home, entry = (k for k in s.nodes.places if k != joint)
    page, menu = s.key_of(home, "page:"), s.key_of(entry, "menu:")
    loader, reader = s.client(joint), s.client(entry)
    s.store(entry, [menu], "menu")
    assert loader("EVAL", "return redis.call('GET', KEYS[1])", 2, page, s.key_of(joint)) is None
    reader.send(["MGET", page, menu])
    s.until(lambda: s.info(joint, "herd_parked") == 1 and s.info(entry, "blocked_clients") == 1)
    with s.within(1):
        reader.send(["PING"])
        assert [reader.receive(), reader.receive()] == [[None, "menu"], "PONG"]
