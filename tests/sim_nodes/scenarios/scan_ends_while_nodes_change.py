"""A scan ends and lists all keys, although a node joins or stops after each of its calls."""
SETUP = {"nodes": 3, "spares": 1}
KEYS = {"key:%d" % n for n in range(600)}


def play(s):
    s.store(1, KEYS, "value")
    cursor, listed = s.ask(1, "SCAN", 0, "COUNT", 200)
    for call in range(14):
        if 4 in s.nodes.running():
            s.stop(4)
        else:
            s.start(4)
        s.until_agreed(moving=True)
        cursor, keys = s.ask(1 + call % 3, "SCAN", cursor, "COUNT", 200)
        listed += keys
        if cursor == "0":
            break
    assert cursor == "0"
    assert set(listed) == KEYS, "%d keys are missing" % len(KEYS - set(listed))
