"""The joint node cannot reach a node that lives. The scripts of a pipeline do not each wait for cluster-forward-timeout."""
import contextlib

from workload import Gone


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    scripts = [["EVAL", "return 1", 2, *keys] for keys in zip(s.some_keys_of(home, 12), s.some_keys_of(joint, 12))]
    with s.cut([home], [joint]), s.within(7):
        client = s.client(third)
        client.send(*scripts)
        for _ in scripts:
            with contextlib.suppress(Gone):
                assert not client.receive(), "a script has run without its key"
    s.until(lambda: s.nodes.ask(third, *scripts[0]) == 1, 5)
