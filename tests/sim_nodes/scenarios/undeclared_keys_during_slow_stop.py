"""With long leases and near copies, the slots of a stopping node move only when a waiting script has started anyway. The
script then waits for its key as long as if it had declared it."""
from machine import sleep

SETUP = {"nodes": 4, "latency": 0.002, "options": {"cluster-lease-ms": 10000, "standby": "yes", "keep": "*"}}
SCHEDULES = 3
WRITE = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    joint = s.joint_node()
    leaving = next(k for k in s.nodes.places if k != joint)
    runs, jobs = s.key_of(joint), s.some_keys_of(leaving, 4000)

    def run_scripts():
        client = s.client(joint)
        while leaving in s.nodes.running():
            assert client("EVAL", WRITE, 1, runs, jobs.pop()) == 1
            sleep(0.01)
        return True

    def keep_near_copy():
        client, hot = s.client(joint), jobs.pop()
        assert client("SET", hot, "v") == "OK"
        while leaving in s.nodes.running():
            assert client.pipeline([["GET", hot]] * 20) == ["v"] * 20
            sleep(0.005)
        return True
    clients = [s.meanwhile(task) for task in (run_scripts, run_scripts, keep_near_copy)]
    sleep(0.5)
    s.stop(leaving)
    assert all(client() for client in clients)
