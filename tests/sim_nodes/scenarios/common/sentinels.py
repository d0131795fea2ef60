"""What the scenarios of sentinel-port share."""
from machine import ADDRESS
from sentinels import SENTINEL_PORT
from workload import PORT


def place(k, port=PORT):
    return [ADDRESS % k, str(port)]


def sentinel(s, k, *words, port=SENTINEL_PORT):
    client = s.client(k, port)
    with client.socket:
        client.send(["SENTINEL", *words, "mymaster"])
        return client.reply()


def master(s, k):
    return sentinel(s, k, "get-master-addr-by-name")


def agreed_master(s, *some):
    """Waits until these nodes name the same one of them, and returns it."""
    return s.until(lambda: next((k for k in some if all(master(s, other) == place(k) for other in some)), None), 5)


def listed(s, k, what):
    """Returns the sorted places of the sentinels or replicas that node K knows."""
    return sorted([node[node.index(name) + 1] for name in ("ip", "port")] for node in sentinel(s, k, what))


def until_known(s, sentinels):
    s.until(lambda: all(len(listed(s, k, "replicas")) == len(sentinels) for k in sentinels))


def listener(s, k, library="any"):
    client = s.client(k, SENTINEL_PORT)
    assert client("CLIENT", "SETINFO", "LIB-NAME", library) == "OK"
    assert client("SUBSCRIBE", "+switch-master") == ["subscribe", "+switch-master", 1]
    return client


def switch(listener):
    """Returns the places of the old master and of the new one in the next message."""
    kind, channel, text = listener.receive()
    name, *words = text.split()
    assert (kind, channel, name) == ("message", "+switch-master", "mymaster")
    return words[:2], words[2:]
