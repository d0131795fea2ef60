"""The joint node vanishes with borrowed kept keys and without a replica, so its slots wait for it for 30 s. Reads of these
keys fail in their usual time, also at a node that has to ask their home."""
from machine import Event, sleep
from scenarios.common import illness, standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    home, asker = [k for k in s.nodes.running() if k not in (joint, s.nodes.standby_of(joint))]
    (borrowed, other), elsewhere = s.some_keys_of(home, 2, "kept:"), s.key_of(asker, "kept:")
    s.store(home, [borrowed, other], "value")
    script, is_cut = ["EVAL", "return redis.call('GET', KEYS[1])", 2, borrowed, elsewhere], Event()
    assert s.ask(joint, *script) == "value"

    def keep_borrowing():  # a key goes home after an idle second
        while not is_cut.wait(0.1):
            s.nodes.ask(joint, *script, timeout=0.2)

    s.meanwhile(keep_borrowing)
    with illness.away_without_standby(s, joint):
        is_cut.set()
        s.until(lambda: s.logged("holder_awaited", home, asker))
        sleep(2)
        for command, *keys in [("GET", borrowed), ("MGET", borrowed, other), ("MGET", other, elsewhere, borrowed),
                               ("EXISTS", other, borrowed)]:
            with s.within(2.5):
                assert "CLUSTERDOWN" in s.error_of(asker, command, *keys), command
    s.until(lambda: s.nodes.ask(asker, "MGET", borrowed, other) == ["value"] * 2)
