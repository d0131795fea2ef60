"""Three nodes keep their files but get another address at each restart, as in a StatefulSet, and no key is lost."""
from machine import ADDRESS
from steady import Steady


def play(s):
    client, ports = Steady([1, 2, 3], mortal=True), {1: 7946, 2: 7946, 3: 7946}
    for k in (3, 2, 1):
        s.stop(k)
        ports[k], other = 8000 + 2 * k, k % 3 + 1
        s.start(k, {"cluster-port": ports[k], "cluster-seeds": "%s:%d" % (ADDRESS % other, ports[other])})
        s.until_voting()  # the first time, this takes a minute, because the first voters are known by their addresses
    assert client.end(1) == (0, 0, 0)
