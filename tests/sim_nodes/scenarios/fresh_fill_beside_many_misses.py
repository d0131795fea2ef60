"""So many loads are forgotten that the Bloom filters report other keys, too. Fresh values are still stored."""
SETUP = {"nodes": 1, "options": {"herd-protect": "page:*"}}


def flood(s, command, kind, count):
    s.ask(1, "EVAL", "for i = 1, ARGV[3] do redis.call(ARGV[1], ARGV[2] .. i) end", 0, command, kind + ":absent", count)


def stored(client, keys):
    client.pipeline(["SET", key, "row"] for key in keys)
    return client("EXISTS", *keys)


def play(s):
    reader, writer = s.client(1), s.client(1)
    keys = ["page:%d" % n for n in range(200)]
    reader("GET", "page:first")
    stored(writer, ["page:first"])  # so the connections are known as a pool
    flood(s, "GET", "denied", 200000)
    writer("DEL", *keys)
    assert stored(writer, keys) == len(keys), "misses without a rule have cost writes"

    flood(s, "GET", "page", 200000)
    flood(s, "DEL", "page", 50000)
    for key in ("page:%d" % n for n in range(200, 400)):
        reader("GET", key)
        assert stored(writer, [key]) == 1, ("a fill of a pool was refused", key)
