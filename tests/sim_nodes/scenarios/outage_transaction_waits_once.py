"""A transaction with many requests for all nodes stops its node only once for a failed one."""
from machine import ADDRESS, connect, sleep
from scenarios.common import outages
from workload import PORT

SETUP = {"workers": 1, "preempt_max": 0.005}
COUNTS = 10


def play(s):
    s.until_voting()
    joint = s.joint_node()
    key, reader, socket = s.key_of(joint), s.client(joint), connect((ADDRESS % joint, PORT), 10)
    file, complete = socket.makefile("rb"), [b":0"] * COUNTS + [b"+PONG"]

    def count():
        """Returns the first word of each reply in the array of EXEC."""
        socket.sendall(b"MULTI\r\n" + b"DBSIZE\r\n" * COUNTS + b"PING\r\nEXEC\r\n")
        return [file.readline().split()[0] for _ in range(2 * len(complete) + 2)][-len(complete):]

    assert count() == complete
    with s.cut([joint % 3 + 1]):
        counting = s.meanwhile(count)
        sleep(0.02)
        with s.within(outages.TIMEOUT):
            assert reader("GET", key) is None
        assert counting() == [b"-CLUSTERDOWN"] * COUNTS + [b"+PONG"]
    s.until_voting()
    s.until(lambda: count() == complete)
