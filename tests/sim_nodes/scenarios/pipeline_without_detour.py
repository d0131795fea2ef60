"""A node is cut off from all others, so there is no detour. Its client's pipeline must not wait for each attempt to connect."""
SETUP = {"nodes": 5, "options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    keys = ["kept:%d" % n for n in range(2000)]
    s.store(4, keys, "old")
    own = set(s.some_keys_of(4, len(keys), "kept:"))
    requests = [["SET", key, "new"] for key in keys if key not in own]
    client = s.client(4)
    with s.cut([4]), s.within(3):
        client.send(*requests)
        assert all(str(client.reply()).startswith("-CLUSTERDOWN") for _ in requests)
