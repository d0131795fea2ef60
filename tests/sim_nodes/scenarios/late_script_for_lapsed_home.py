"""A home gets no packets from the only voter, and so loses its leases. Scripts that have written need its keys. They do not
stop the other clients of their node. After one has failed, the next ones wait, and stay whole if the home recovers."""
from machine import ADDRESS, sleep
from scenarios.common.scripts import FINAL

SETUP = {"options": {"cluster-seeds": ADDRESS % 1}, "sizes": {1: {"weight": 0}}, "state_files": False, "preempt_max": 0.005,
         "workers": 2}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"
STALL = 0.1  # seconds for which a script may delay other clients


def play(s):
    s.until(lambda: all(s.nodes.figures(k).get("seats_vouching") == "1" for k in s.nodes.places))
    sleep(3)  # the moves of the start would also hold the scripts back
    joint = s.joint_node()
    home = 2 if joint == 3 else 3
    (counter, other), keys = s.some_keys_of(joint, 2), s.keys_of(home)
    scripters, reader = [s.client(joint) for _ in range(8)], s.client(joint)
    assert scripters[0]("EVAL", SCRIPT, 1, counter, next(keys)) == 1

    def begin(some):
        for scripter in some:
            scripter.send(["EVAL", SCRIPT, 1, counter, next(keys)])
        sleep(0.01)
        with s.within(STALL):
            assert reader("GET", other) is None

    for failures in 1, 2:
        with s.routes([(1, home)], cuts=1):
            s.until_logged(home, "cause=lapsed")
            s.client(joint).send(["MSETNX", "{06S}new", 1, next(keys), 1])
            sleep(0.1)
            with s.within(STALL):  # no script has needed the home yet
                assert scripters[0]("EVAL", SCRIPT, 1, counter, counter)
            for n in range(failures):
                sleep(3 * n)
                begin(scripters[:1])
                assert "CLUSTERDOWN" in str(scripters[0].reply())
            begin(scripters)
            sleep(0.5)
        with s.within(1.5):
            assert [scripter.reply() for scripter in scripters] == [1] * len(scripters)
        sleep(5)
