"""times.py - for scenarios in which keys move while their TTL or the timeout of a blocking command runs."""
from machine import now, sleep

STALL = 0.3   # seconds for which a node is frozen. Two stalls together must not cost it its leases
EARLY_MS = 5  # a key may end earlier by the latency of the fastest message
LATE_MS = 2   # because of rounding
LONG_LEASES = {"lease-min-ms": 600000, "lease-max-ms": 600000}


def pair(s):
    """Returns the joint node of two, the other node, and a key of the other node."""
    joint = s.joint_node()
    return joint, 3 - joint, s.key_of(3 - joint)


def in_an_hour(s):
    return (int(s.ask(1, "TIME")[0]) + 3600) * 1000


def to_joint_node(*keys):
    """Returns a request that makes the joint node fetch these keys."""
    return ["EVAL", "return 1", len(keys) + 1, "{06S}", *keys]


def check_ends(ends, wanted):
    assert ends and all(-EARLY_MS <= end - wanted <= LATE_MS for end in ends), {end - wanted for end in ends}


def stalled_move(s, donor, recipient, client, request):
    """The request makes the recipient ask for keys. First the donor is frozen while the question waits for it, and then the
    recipient while the answer waits."""
    with s.frozen(donor):
        client.send(request)
        sleep(STALL)
    with s.frozen(recipient):
        sleep(STALL)
    return client.receive()


def join_slowly(s, *options):
    """Stores large values, and starts node 2, to which most of them move only when a request needs them. Returns all
    keys, and a tag whose keys now belong to node 2."""
    keys = ["{%d}%d" % (tag, n) for tag in range(20) for n in range(40)]
    s.store(1, keys, "0" * 4000, *options)
    s.start(2, {"cluster-handover-rate": "64kb"})
    s.until_agreed(moving=True)
    s.until(lambda: s.info(2, "cluster_handover_taken") > 0)
    return keys, "{%s}" % s.key_of(2, "")


def wait_in_all_ways(s, k, key):
    """Returns clients of node K whose blocking commands time out after 4 s."""
    queue, stream, lease = ("{%s}%s" % (key, name) for name in ("list", "stream", "lease"))
    s.nodes.ask(k, "XGROUP", "CREATE", stream, "block", "$", "MKSTREAM")
    s.ask(k, "GETLEASE", lease)
    clients = []
    for request in (["BLPOP", queue, 4], ["BLMOVE", queue, "{%s}other" % key, "LEFT", "LEFT", "4.0"],
                    ["BZMPOP", 4, 1, "{%s}sorted" % key, "MIN"], ["XREAD", "BLOCK", 4000, "STREAMS", stream, "$"],
                    ["XREADGROUP", "GROUP", "block", "block", "BLOCK", 4000, "STREAMS", stream, ">"],
                    ["GETLEASE", lease, "WAIT", 4000]):
        clients.append(s.client(k))
        clients[-1].send(request)
    return clients


def check_timeouts(s, clients, move):
    """Calls `move` after 3 s. If a timeout began again then, the reply would come after 7 s."""
    begin = now()
    replies = [s.meanwhile(lambda client=client: (client.line(), now() - begin)) for client in clients]
    sleep(3)
    move()
    replies = [reply() for reply in replies]
    assert all(line.startswith("*") and 3.9 < seconds < 4.3 for line, seconds in replies), replies
