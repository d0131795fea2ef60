"""A pipeline of requests that one other node executes as a whole takes few round trips, and keeps its order. If that node
has to fetch a key for each of them, few requests are sent twice."""
LATENCY = 0.005
SETUP = {"latency": LATENCY}
COUNT = 200
ADD_JOB = """
local id = redis.call('INCR', KEYS[1])
redis.call('HSET', ARGV[1] .. id, 'id', id)
return redis.call('RPUSH', KEYS[2], id)"""


def play(s):
    s.until_voting()
    joint = s.joint_node()
    near, far = (k for k in s.nodes.places if k != joint)
    client, tag = s.client(near), "{%s}" % s.key_of(far)
    with s.within(20 * 2 * LATENCY):
        lengths = client.pipeline(["EVAL", ADD_JOB, 2, tag + "id", tag + "wait", tag] for _ in range(COUNT))
    assert lengths == list(range(1, COUNT + 1))

    jobs, active = [str(n) for n in range(1, COUNT + 1)], s.key_of(near)
    with s.within(20 * 2 * LATENCY):
        assert client.pipeline(["LMOVE", tag + "wait", active, "LEFT", "RIGHT"] for _ in jobs) == jobs
    assert client("LRANGE", active, 0, -1) == jobs

    tags = [s.key_of(far, "tag:%d:" % n) for n in range(20)] + [s.key_of(joint, "tag:")]
    assert client("SINTERCARD", len(tags), *tags) == 0
    with s.within(20 * 2 * LATENCY):  # their home would pass each request on
        assert client.pipeline(["SADD", tags[int(job) % 20], job] for job in jobs) == [1] * COUNT

    names = s.keys_of(far, "cold:")
    cold = [next(names) for _ in jobs]
    before = int(s.info(near, "cluster_gather_calls"))
    assert client.pipeline(["SINTERCARD", 2, key, s.key_of(joint)] for key in cold) == [0] * COUNT
    assert int(s.info(near, "cluster_gather_calls")) - before < 3 * COUNT
