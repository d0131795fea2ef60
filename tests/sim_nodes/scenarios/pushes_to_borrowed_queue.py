"""A pipeline of pushes takes few round trips from any node, even if the joint node has borrowed the queue. The elements keep
their order, also if the queue has gone home since the last pipeline."""
import world

LATENCY = 0.002
SETUP = {"latency": LATENCY}
JOBS = [str(n) for n in range(100)]


def push_all(client, queue):
    assert client.pipeline(["RPUSH", queue, job] for job in JOBS) == list(range(1, len(JOBS) + 1))
    assert client("LPOP", queue, len(JOBS)) == JOBS


def play(s):
    world.keep_writes_whole()
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    queue, other = s.key_of(home, "queue:"), s.key_of(joint, "queue:")
    for k in joint, home, third:
        client = s.client(k)
        push_all(client, queue)
        assert s.ask(joint, "BRPOP", other, queue, 0.01) is None
        with s.within(8 * 2 * LATENCY):
            push_all(client, queue)
    assert s.ask_alone(home, "FLUSHDB") == "OK"  # takes the queue back
    push_all(client, queue)
