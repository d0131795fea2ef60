"""A script with KEYS blocks its node while another node's answer waits for a standby. The script waits for a standby that is
only slow, but not for one that is silent."""
from machine import sleep
from scenarios.common import outages, standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    joint, holder = standbys.distant_home(s)
    standby, kept = s.nodes.standby_of(holder), s.key_of(holder, "kept:")
    key, reader, scripter, writer = s.key_of(joint), s.client(joint), s.client(joint), s.client(holder)

    def list_during_write():
        writer.send(["INCR", kept])
        sleep(0.01)
        scripter.send(["EVAL", "return redis.call('KEYS', '*')", 0])
        reply = scripter.reply()
        assert writer.receive() > 0
        return reply

    s.until(lambda: list_during_write() == [kept])
    with s.routes([(holder, standby)], latency=0.1):
        assert list_during_write() == [kept]
    with s.cut([holder], [standby]):
        watch = outages.Watch(s, {"GET": lambda: reader("GET", key)})
        reply = list_during_write()
        watch.end(0)
    assert watch.longest("GET") < outages.TIMEOUT, watch.longest("GET")
    assert "CLUSTERDOWN" in str(reply), reply
    standbys.begin(s)
    assert list_during_write() == [kept]
