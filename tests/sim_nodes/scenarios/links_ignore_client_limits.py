"""The limits for clients are far below what a slow link carries. None of them closes it, so a planned stop loses nothing."""
from scenarios.common import room
from steps import between

LIMITS = {"client-output-buffer-limit": "64kb", "client-query-buffer-limit": "1mb", "client-request-timeout": 1, "timeout": 1}
SETUP = {"nodes": 2, "socket_buffer": 64 * 1024, "options": {"keep": "queue:*", "enable-debug-command": "yes", **LIMITS}}
JOBS = 200


def play(s):
    queue = s.key_of(2, "queue:")
    lost_links = s.info(1, "cluster_link_lost")
    # Each of these requests is small, but the transaction goes to node 2 in one frame.
    pushes = [["RPUSH", queue, room.value(10000)]] * JOBS
    assert s.pipeline(1, [["MULTI"], *pushes, ["EXEC"]])[-1][-1] == JOBS
    with s.routes(between([1], [2]), latency=0.01):
        received = s.info(1, "cluster_link_input_bytes")
        s.nodes.stop(2)
        s.until(lambda: s.info(1, "cluster_link_input_bytes") > received + 30000)
        assert s.info(1, "cluster_link_lost") == lost_links
        s.ask(1, "DEBUG", "SLEEP", 3)  # the rest of the queue waits unread
        s.until_stopped(2)
    s.until_agreed()
    assert s.ask(1, "LLEN", queue) == JOBS
    assert s.logged("cluster_drained complete=1 kept_lost=0", 2) and not s.logged("event=client_", 2)
