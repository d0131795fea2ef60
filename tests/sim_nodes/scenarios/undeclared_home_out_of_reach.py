"""The joint node cannot reach the home of undeclared keys. The scripts of a pipeline do not each wait for their whole time."""
import contextlib

from workload import Gone


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = next(k for k in s.nodes.places if k != joint)
    scripts = [["EVAL", "return redis.call('INCR', ARGV[1])", 0, key] for key in s.some_keys_of(home, 12)]
    client = s.client(joint)
    with s.cut([home], [joint]), s.within(8):
        client.send(*scripts)
        for _ in scripts:
            with contextlib.suppress(Gone):
                assert not client.receive(), "a script has run without its key"
    s.until(lambda: s.nodes.ask(joint, *scripts[0]) == 1, 5)
