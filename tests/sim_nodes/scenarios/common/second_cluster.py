"""second_cluster.py - seeds that stop as planned, and lose their files."""
KEYS = ["%s:%d" % (kind, n) for kind in ("kept", "cache") for n in range(100)]


def wipe(s, *seeds):
    """The other nodes get the votes, and the old value of all keys."""
    s.until_voting()
    s.store(1, KEYS, "old")
    for k in seeds:
        s.stop(k)
        s.nodes.replace_machine(k)
        s.until_agreed()


def values(s):
    s.until_agreed()
    return {value for k in s.nodes.running() for value in s.read(k, KEYS)}
