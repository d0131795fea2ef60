"""Only one voter gets a part of a fence, and the holder crashes. Another voter stays away for 18 leases. The standby has
won the unfenced slots by then, and must still be waiting for the rest, although the first voter refuses it."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP
HOLDER, LEASE = 4, 2


def play(s):
    sleep(35)  # until the voters are recorded
    standbys.begin(s)
    keys = s.some_keys_of(HOLDER, 200, "kept:")
    s.store(HOLDER, keys, 1)
    standby, fences = s.nodes.standby_of(HOLDER), s.info(HOLDER, "cluster_standby_struck_out")
    informed, late = sorted({1, 2, 3} - {standby})
    with s.routes([(informed, HOLDER), (late, HOLDER)], latency=0.15), s.cut([HOLDER], [standby]):
        writer = s.client(HOLDER)
        writer.send(["SET", keys[0], 1])
        s.until(lambda: s.info(HOLDER, "cluster_standby_struck_out") > fences)
        sleep(0.05)
        with s.routes([(HOLDER, informed)], loss=60), s.routes([(HOLDER, late)], cuts=1):
            sleep(0.2)
            s.nodes.kill(HOLDER)
    with s.cut([late]):
        sleep(18 * LEASE)
    s.until(s.agree, 30 * LEASE, look=0.3)
    assert s.read(1, keys) == ["1"] * len(keys)
