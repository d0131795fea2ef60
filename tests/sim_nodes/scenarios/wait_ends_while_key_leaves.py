"""Scripts wait for a load at a node that stops. Their clients end the wait by sending another request, just as the node passes
the scripts on to the next holder. Each script gets a miss, not an error."""
from machine import sleep

SETUP = {"options": {"herd-protect": "page:*"}, "latency": 0.004}
SCRIPT = "return redis.call('GET', KEYS[1])"


def play(s):
    s.until_voting()
    entry = s.joint_node()
    home = next(k for k in s.nodes.places if k != entry)
    filled, *pages = s.some_keys_of(home, 41, "page:")
    loaders, readers = ([s.client(entry) for _ in pages] for _ in range(2))
    assert loaders[0]("GET", filled) is None
    sleep(0.3)
    loaders[0]("SET", filled, "value")  # readers wait only for the kinds of keys that get stored
    s.nodes.stop(home)
    sleep(0.3)  # its slots move after half a second
    for loader, page in zip(loaders, pages):
        loader.send(["GET", page])
    assert all(loader.reply() is None for loader in loaders)
    for reader, page in zip(readers, pages):
        reader.send(["EVAL", SCRIPT, 1, page])
    sleep(0.1)
    assert (parked := s.info(home, "herd_parked")) >= len(pages), parked
    for reader in readers:
        reader.send(["PING"])
        sleep(0.004)
    wrong = [reply for reader in readers if (reply := reader.reply()) is not None]
    assert not wrong, wrong
    s.until_stopped(home)
