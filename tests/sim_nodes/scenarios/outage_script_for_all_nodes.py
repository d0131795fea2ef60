"""A script with DBSIZE stops its node until all other nodes have answered. It does not wait long for one that has failed."""
from scenarios.common import outages


def play(s):
    s.until_voting()
    joint = s.joint_node()
    victim = next(k for k in s.nodes.places if k != joint)
    key, reader, scripter = s.key_of(joint), s.client(joint), s.client(joint)

    def count():
        scripter.send(["EVAL", "return redis.call('DBSIZE')", 0])
        return scripter.reply()

    for fault in s.frozen(victim), s.cut([victim], [joint]):
        s.until(lambda: count() == 0)
        with fault:
            watch = outages.Watch(s, {"script": count, "GET": lambda: reader("GET", key)})
            watch.end(1.5)
        assert "CLUSTERDOWN" in str(watch.replies("script")[0])
        assert watch.longest("GET") < outages.TIMEOUT, watch.longest("GET")
        s.until_voting()
