"""read_ahead.py KEYS - scripts like those of cache and job libraries get their undeclared keys in few round trips."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.servers import Cluster  # noqa: E402

KEYS = int(sys.argv[1])
HEAD = "local n, p = 0, ARGV[1] local function del(id) n = n + redis.call('DEL', p .. id) end "
MEMBERS = "local ids = redis.call('SMEMBERS', KEYS[1]) "
EACH = MEMBERS + "for _, id in ipairs(ids) do del(id) end"
# Each loop returns the number of its keys, and may need so many round trips.
LOOPS = {
    "members": (EACH, 100),
    "backwards": (MEMBERS + "for i = #ids, 1, -1 do del(ids[i]) end", 100),
    "arguments": ("for i = 2, #ARGV do del(ARGV[i]) end", 100),
    "reads": (MEMBERS + "for _, id in ipairs(ids) do n = n + redis.call('HLEN', p .. id) end", 200),
    "chunks": (MEMBERS + "for i, id in ipairs(ids) do ids[i] = p .. id end "
               "for i = 1, #ids, 5 do n = n + redis.call('UNLINK', unpack(ids, i, math.min(i + 4, #ids))) end", 100),
    "scan": ("local cursor = '0' repeat local page = redis.call('SSCAN', KEYS[1], cursor) cursor = page[1] "
             "for _, id in ipairs(page[2]) do del(id) redis.call('SREM', KEYS[1], id) end until cursor == '0'", 150),
    "jobs": ("redis.call('ZUNIONSTORE', KEYS[1], 1, KEYS[1]) local ids = redis.call('ZRANGE', KEYS[1], 0, -1, 'WITHSCORES') "
             "for i = 1, #ids, 2 do redis.call('EXISTS', p .. ids[i] .. ':lock') redis.call('HGETALL', p .. ids[i]) "
             "del(ids[i]) end", 200),
}


def counters():
    infos = [node.info("cluster") for node in cluster.nodes]
    return [sum(int(info.get("cluster_joint_" + name, 0)) for info in infos) for name in ("undeclared", "read_ahead")]


def run(name, loop, keys=KEYS):
    """Returns the reply, the number of waits for keys, and the number of guesses."""
    prefix = "app2:%s:" % name
    client.pipeline([("HSET", prefix + str(i), "id", i) for i in range(keys)] + [("SADD", name, *range(keys))])
    before = counters()
    reply = client("EVAL", HEAD + loop + " return n", 1, name, prefix, *range(keys if name == "arguments" else 0))
    waits, guesses = (now - then for now, then in zip(counters(), before))
    print("%s: %d keys, %d waits, %d guesses" % (name, reply, waits, guesses))
    return reply, waits, guesses


with Cluster(3, "--maxmemory", "256mb", "--cluster-forward-timeout", 30000, "--busy-reply-threshold", 0,
             "--keep", "app2:tight:*", "--keep-memory", "1mb") as cluster:
    cluster.until_settled()
    client = Client(cluster.port)
    for name, (loop, most) in LOOPS.items():
        reply, waits, _ = run(name, loop)
        assert reply == KEYS and waits < most

    reply, _, guesses = run("stops", MEMBERS + "for i = 1, 50 do del(ids[i]) end", 1000)
    assert reply == 50 and guesses <= 150
    assert client("EXISTS", *("app2:stops:%d" % i for i in range(1000))) == 950
    assert run("sample", MEMBERS + "for i = 1, #ids, 50 do del(ids[i]) end", 500)[2] <= 20
    assert run("tight", EACH, 100)[::2] == (100, 0)

    for node in cluster.nodes:
        node.ask("ACL", "SETUSER", "tenant", "on", "nopass", "~own:*", "+@all")
    client("AUTH", "tenant", "any")
    earlier = counters()[1]
    client("EVAL", "for _, key in ipairs(ARGV) do if key:find('^own') then redis.call('DEL', key) end end", 0,
           *(("own:%d" if i % 10 < 3 else "foreign:%d") % i for i in range(330)))
    assert 0 < counters()[1] - earlier <= 100, "only the user's own keys are read ahead"
