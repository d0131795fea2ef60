"""A script has just failed for a key of a node that the joint node cannot reach. Another one reads so many keys of a healthy
node that it has to wait for the last ones while it runs. It still gets them."""
from machine import sleep

SETUP = {"latency": 0.01}
# The names are reversed, so that the node cannot read them ahead.
COUNT = "local n = 0 for _, key in ipairs(ARGV) do n = n + redis.call('EXISTS', key:reverse()) end return n"


def play(s):
    s.until_voting()
    joint = s.joint_node()
    bad, healthy = (k for k in s.nodes.places if k != joint)
    keys, lost = s.some_keys_of(healthy, 150), s.key_of(bad)
    s.store(healthy, keys, "v")
    client = s.client(joint)
    with s.cut([bad], [joint]):
        client.send(["EVAL", COUNT, 0, lost[::-1]])
        sleep(1)
        assert s.ask(joint, "EVAL", COUNT, 0, *(key[::-1] for key in keys)) == len(keys)
        assert client.error().startswith("CLUSTERDOWN")
