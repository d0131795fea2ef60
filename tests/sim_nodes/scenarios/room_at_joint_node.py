"""A request needs more queues than the joint node has room for. It gets an error, and no job is lost. But it outlasts a lack
of room that ends soon, such as one that the buffers of earlier moves cause."""
from machine import sleep
from scenarios.common import room

SETUP = {"options": {"maxmemory": "16mb", "keep": "queue:*", "keep-memory": "13mb", "pack": "no"}}
JOBS = 3


def play(s):
    queues, job = room.names("queue:", 190), room.value(50000)
    for some in queues[:95], queues[95:]:
        room.send_all(s, 1, (["RPUSH", queue, *[job] * JOBS] for queue in some))
        sleep(0.5)  # self-check drops its copy of the kept keys at its next look. Until then, it counts as clients' memory
    assert s.ask(1, "BRPOP", *queues[:70], 1) == [queues[0], job]  # beyond keep-memory, but not beyond maxmemory
    assert s.error_of(1, "BRPOP", *queues, 1).startswith("OOM a key has to move")
    assert s.pipeline(2, (["LLEN", queue] for queue in queues)) == [JOBS - 1] + [JOBS] * (len(queues) - 1)
    assert s.total("cluster_joined_lost") == 0

    sleep(1)
    client, joint = s.client(1), s.joint_node()
    refusals = s.info(joint, "cluster_handover_no_room")
    client.send(["BRPOP", *queues, 1])
    s.until(lambda: s.info(joint, "cluster_handover_no_room") > refusals)
    sleep(0.05)
    s.configure(joint, "maxmemory", "64mb")
    assert client.receive() == [queues[0], job]
