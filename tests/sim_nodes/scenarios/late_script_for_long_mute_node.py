"""A script needs an undeclared key of a node that has been mute for a while. The requests that have waited for this node have
ended, or take detours. The script still counts that time, so it stops its own node only for a moment."""
from machine import now, sleep
from scenarios.common import outages
from scenarios.common.scripts import FINAL

SETUP = {"workers": 2, "preempt_max": 0.005}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1]) -- %s: not known as a late script"
STALL = 0.15  # seconds for which the script may stop its node


def play(s):
    for case in "waiting write", "suspect", "detours":
        s.until_voting()
        sleep(3)  # the moves of the start would hold the script back
        joint = s.joint_node()
        victim = joint % 3 + 1
        counter, (page, key) = s.key_of(joint), s.some_keys_of(victim, 2, case[0])
        scripter, writer = s.client(joint), s.memcached_client(joint)
        assert outages.memcached_set(writer, page) == "STORED"
        assert scripter("GET", key) is None  # so its link is up, too

        def run_script():
            with s.within(STALL):
                assert "CLUSTERDOWN" in scripter.error("EVAL", SCRIPT % case, 1, counter, key)

        with s.cut([joint], [victim]) if case == "detours" else s.frozen(victim):
            outages.memcached_get(writer, page)  # this finds the link silent
            if case == "waiting write":
                began = now()
                writer.write("set %s 0 0 1\r\nv" % page)
                sleep(0.3)
                run_script()
                assert writer.line().startswith("SERVER_ERROR") and now() - began < outages.TIMEOUT
            elif case == "suspect":
                sleep(0.7)
                run_script()
            else:
                for _ in range(10):
                    sleep(0.05)
                    assert outages.memcached_get(writer, page) == ["v"]
                run_script()
