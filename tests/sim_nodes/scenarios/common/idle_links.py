"""idle_links.py - for scenarios in which a request is the first one on its links for a long time."""
from scenarios.common.scripts import FINAL

WORKERS = 3
SETUP = {"workers": WORKERS}
AFTER_WRITE = FINAL + "redis.call('SET', KEYS[1], 1) "
# Requests that ask other nodes while they run, so that they cannot simply wait and begin again.
PIPELINES = [
    [["EVAL", "return redis.call('DBSIZE')", 0]],
    [["EVAL", AFTER_WRITE + "return redis.call('KEYS', '*')", 1, "{06S}"]],
    [["EVAL", AFTER_WRITE + "for n = 1, 20 do redis.call('INCR', 'key:' .. n) end", 1, "{06S}"]],
    [["MULTI"], ["SET", "{06S}", 1], ["DBSIZE"], ["EXEC"]],
]


def send_to_each_worker(s, pipeline):
    clients = [s.client(s.joint_node()) for _ in range(WORKERS)]
    for client in clients:
        replies = client.pipeline(pipeline)
        assert "CLUSTERDOWN" not in str(replies), (pipeline, replies)
