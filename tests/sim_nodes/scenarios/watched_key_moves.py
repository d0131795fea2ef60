"""A watched key goes to the joint node, or returns home. That is no change, but a write at its new place is one."""
import itertools

SETUP = {"options": {"keep": "kept:*", "standby": "kept"}}


def play(s):
    joint = s.joint_node()
    home = joint % 3 + 1
    cases = list(itertools.product(["cache:", "kept:"], [None, "old"], [False, True]))

    def borrow(keys):
        s.ask(joint, "EVAL", "return 1", len(keys) + 1, s.key_of(joint), *keys)

    def go_home(_):
        s.until(lambda: s.info(home, "cluster_joined_away") == 0, look=0.1)

    trips = [(home, go_home, [borrow]), (home, go_home, [borrow, go_home]), (joint, borrow, [go_home])]
    for trip, (node, before, moves) in enumerate(trips):
        keys = [s.key_of(home, f"{prefix}{trip}:{n}:") for n, (prefix, _, _) in enumerate(cases)]
        s.store(home, [key for key, (_, value, _) in zip(keys, cases) if value], "old")
        before(keys)
        clients = [s.client(node) for _ in keys]
        for client, key in zip(clients, keys):
            client("WATCH", key)
        for move in moves:
            move(keys)
        for client, key, (_, value, changes) in zip(clients, keys, cases):
            if changes:
                s.pipeline(home, [["SET", key, "other"], ["SET", key, value] if value else ["DEL", key]])
            reply = client.pipeline([["MULTI"], ["SET", key, "new"], ["EXEC"]])[-1]
            assert reply == (None if changes else ["OK"]), (key, value, changes, reply)
