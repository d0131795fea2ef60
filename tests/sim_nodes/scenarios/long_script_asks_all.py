"""A script or transaction that has run for longer than a question may take can still ask the other nodes."""
SETUP = {"latency": 0.02}
OUTLASTS_TTL = """redis.call('SET', KEYS[1], 5, 'PX', 500)
for n = 1, 20 do redis.call('DBSIZE') end
return redis.call('INCR', KEYS[1])"""


def play(s):
    s.until_voting()
    joint = s.joint_node()
    s.store(joint, ["key:%d" % n for n in range(20)], 1)
    assert s.ask(joint, "EVAL", "for n = 1, 20 do redis.call('DBSIZE') end return redis.call('DBSIZE')", 0) == 20
    assert s.pipeline(joint, [["MULTI"], ["GET", "{06S}"], *[["DBSIZE"]] * 20, ["EXEC"]])[-1] == [None] + [20] * 20
    assert s.ask(joint, "EVAL", OUTLASTS_TTL, 1, "{06S}") == 6
