"""A node has started while the others were about to crash, so it has never had a lease that could end. Without a majority, no
failover will come, so CLIENT LIST does not wait for one."""
from machine import sleep


def play(s):
    s.until_voting()
    s.stop(3)
    with s.weather.during(s.weather.faulty):
        s.nodes.start(3)
        sleep(0.1)
        s.nodes.kill(1)
        s.nodes.kill(2)
        sleep(6)
        with s.within(2.5):
            assert s.error_of(3, "CLIENT", "LIST").startswith("CLUSTERDOWN")
        s.nodes.start(1)
        s.nodes.start(2)
        s.until_agreed()
