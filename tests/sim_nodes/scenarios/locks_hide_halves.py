"""A client of node 1 uses a key of node 2 and one of node 3. The link to node 2 is slow, so node 3 gets its part much
earlier. No other client can notice this, whatever the form of the requests is."""
import itertools

from machine import now, sleep
from scenarios.common.near import borrow as copy_to
from scenarios.common.split_tags import borrow

SETUP = {"workers": 2}
SLOW, NUMBERS = 0.02, itertools.count()
WRITES = [lambda far, near: [["MSET", far, 1, near, 1]],
          lambda far, near: [["DEL", far, near]],
          lambda far, near: [["MULTI"], ["SETEX", far, 60, 1], ["SETEX", near, 60, 1], ["EXEC"]],
          lambda far, near: [["SET", far, 1], ["SET", near, 1]],
          lambda far, near: [["SET", far, 1], ["SET", near, 1]] * 3]
READS = [lambda far, near: [["MGET", near, far]],
         lambda far, near: [["GET", near], ["GET", far]] * 3]


def new_keys(s, slow=2, quick=3):
    prefix = "pair:%d:" % next(NUMBERS)
    keys = s.key_of(slow, prefix), s.key_of(quick, prefix)
    s.store(1, keys, 0)
    return keys


def watch_write(s, far, near, far_reader, near_reader):
    """Reads the keys as soon as the second one has changed."""
    s.until(lambda: near_reader("GET", near) != "0", look=0.001)
    assert far_reader("GET", far) != "0", far


def writes_appear_at_once(s, prepare, writer=1, slow=2, quick=3):
    for write in WRITES:
        (far, near), client, readers = new_keys(s, slow, quick), s.client(writer), (s.client(quick), s.client(quick))
        prepare(far, near)
        with s.routes([(writer, slow)], latency=SLOW):
            client.send(*(requests := write(far, near)))
            watch_write(s, far, near, *readers)
            for _ in requests:
                client.receive()


def noreply_keeps_its_order(s):
    (far, near), client = new_keys(s), s.memcached_client(1)
    with s.routes([(1, 2)], latency=SLOW):
        client.write(*("set %s 0 0 1 noreply\r\n1" % key for key in (far, near) * 3))
        watch_write(s, far, near, s.client(2), s.client(3))


def reads_see_one_moment(s):
    """The writer changes the near key first, so the far one must never be ahead of the near one's next value."""
    for read in READS:
        (far, near), client, writer, end = new_keys(s), s.client(1), s.client(3), now() + 10 * SLOW

        def count():
            while now() < end:
                writer("INCR", near)
                writer("INCR", far)
                sleep(0.001)
            return True

        with s.routes([(1, 2)], latency=SLOW):
            counted = s.meanwhile(count)
            sleep(0.01)
            replies = client.pipeline(read(far, near))
            values = [int(value) for value in (replies[0] if len(replies) == 1 else replies)]
            assert all(later >= earlier for earlier, later in zip(values[1::2], values[2::2])), values
            assert len(values) > 2 or 0 <= values[0] - values[1] <= 1, values
            counted()


def writers_do_not_mix(s):
    """Each writer is near to another key. Their locks meet in opposite orders."""
    keys, clients = new_keys(s), [s.client(2), s.client(3), s.client(1)]
    with s.routes([(2, 3), (3, 2)], latency=SLOW):
        for number, client in enumerate(clients):
            client.send(["MSET", keys[0], number, keys[1], number])
        assert [client.receive() for client in clients] == ["OK"] * 3
    assert len(set(s.read(1, keys))) == 1


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, other = (k for k in (1, 2, 3) if k != joint)
    writes_appear_at_once(s, lambda far, near: None)
    writes_appear_at_once(s, lambda far, near: copy_to(s, 3, far))
    writes_appear_at_once(s, lambda far, near: borrow(s.client(joint), near), writer=joint, slow=other, quick=home)
    writes_appear_at_once(s, lambda far, near: borrow(s.client(joint), near), writer=other, slow=joint, quick=home)
    noreply_keeps_its_order(s)
    reads_see_one_moment(s)
    writers_do_not_mix(s)
    assert s.total("cluster_locks_broken") == s.total("cluster_locks_skipped") == 0
