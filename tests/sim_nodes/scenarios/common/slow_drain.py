"""A node stops while the network is too slow for its kept queue."""
from scenarios.common import room
from steps import between


def setup(drain_timeout: int, standby: str = "no") -> dict:
    options = {"keep": "queue:*", "cluster-drain-timeout": drain_timeout, "standby": standby}
    return {"socket_buffer": 4 * 1024, "options": options}


def stop_with_queue(s, k: int) -> str:
    """Returns the name of the queue, whose transfer would take over a minute."""
    queue = s.key_of(k, "queue:")
    room.send_all(s, k, [["RPUSH", queue, room.value(10000)]] * 300)
    with s.routes(between([k], set(s.nodes.places) - {k}), latency=0.1):
        s.nodes.stop(k)
        s.until(lambda: k not in s.nodes.running(), 420, look=0.5)
    s.until_agreed()
    return queue
