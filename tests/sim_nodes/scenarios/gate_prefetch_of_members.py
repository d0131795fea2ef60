"""After transactions, each request declares its keys. So must a prefetch for later requests, or self-check stops the node."""
SETUP = {"nodes": 1, "workers": 2}
KEYS = ["one", "other"]


def play(s):
    client = s.client(1)
    client.pipeline(["SADD", key, *("%0100d" % n for n in range(10000))] for key in KEYS)
    for _ in range(50):
        client.pipeline([["MULTI"], ["INCR", "a"], ["INCR", "b"], ["EXEC"]] * 10)
        client.pipeline(["SADD", key, "x", "y"] for key in KEYS)
