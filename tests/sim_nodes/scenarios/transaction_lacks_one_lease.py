"""A node waits for an absent voter to vouch for its old slots, but serves some new ones. The joint node takes it for the holder
of both, and hands a transaction back. Its client must get an error in the usual time.

In some schedules, the other nodes take the old slots over first, and the transaction succeeds."""
import pathlib

from machine import sleep

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, absent = (k for k in s.nodes.places if k != joint)
    own, others = s.some_keys_of(home, 20, "kept:"), s.some_keys_of(absent, 20, "kept:")
    s.store(home, own, "value")
    with s.cut([home]):
        s.nodes.kill(joint)
        s.nodes.kill(absent)
        for file in pathlib.Path(s.nodes.folder).glob("state.%d.votes*" % joint):
            file.unlink()
        s.nodes.start(joint)
        sleep(15)
    sleep(5)
    clients = [s.client(home) for _ in others]
    for client, old, other in zip(clients, own, others):
        client.send(["MULTI"], ["INCR", other], ["SET", old, "new"], ["EXEC"])
    with s.within(5):
        replies = [[client.reply() for _ in range(4)][-1] for client in clients]
    assert all(reply == [1, "OK"] or "CLUSTERDOWN" in reply for reply in replies), replies
    s.start(absent)
