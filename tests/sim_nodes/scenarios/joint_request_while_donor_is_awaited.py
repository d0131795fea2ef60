"""A recipient that waits for an absent donor begins to stop, so its granules should move on, but cannot.
A request that needs one of its kept keys at the joint node fails in some seconds, and not only after the wait."""
from scenarios.common import standbys

SETUP = {**standbys.SLOW_JOIN, "options": {**standbys.SLOW_JOIN["options"], "pack": "no", "cluster-drain-timeout": 60}}


def play(s):
    standbys.begin(s)
    s.start(4)
    standbys.begin(s)
    for k in 1, 2, 3:
        s.configure(k, "maxmemory", "4mb")
    kept = s.some_keys_of(4, 1500, "kept:")
    s.store(4, kept, "x" * 3000)
    s.until(lambda: s.nodes.protection(4)["unprotected_reason"] == "no-room", look=0.1)
    s.nodes.stop(4)
    s.until(lambda: sum(s.info(k, "cluster_granules_held") for k in (1, 2, 3)) == 1024, look=0.1)
    with s.frozen(4):
        s.until_logged(1, "event=holder_awaited")
        joint = s.joint_node()
        home = joint % 3 + 1
        keys = sorted(set(s.some_keys_of(home, 3000, "kept:")) & set(kept))[:20]
        s.nodes.stop(home)
        with s.within(10):
            assert "CLUSTERDOWN" in s.error_of(joint, *standbys.at_joint_node("return 1", *keys))
    s.nodes.kill(home)
    s.nodes.kill(4)
