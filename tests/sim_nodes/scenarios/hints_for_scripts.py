"""Scripts fail while the nodes lose each other. Only the deletes that depend on no reply are repeated."""
from machine import sleep

SETUP = {"options": {"keep": "kept:*"}}
DELETE = "return redis.call('del', KEYS[1])"
REPEATED = [DELETE, "#!lua\n" + DELETE, DELETE.replace("redis", "server"),
            "redis.pcall('UNLINK', KEYS[1]) return redis.call('get', KEYS[1])",
            "local n = 0 for _, key in ipairs{'other', KEYS[1]} do n = n + redis.call('DEL', key) end return n",
            "for i = 1, #KEYS, 100 do redis.call('del', unpack(KEYS, i, math.min(i + 99, #KEYS))) end"]
NOT_REPEATED = [form % DELETE for form in (
    "if redis.call('get', KEYS[1]) ~= 'mine' then return 0 end %s", "if redis.call('del', 'other') == 0 then %s end",
    "if redis.call('del', 'other') == 1 then %s end", "if not cjson then %s end", "redis.pcall('select', 1) %s",
    "if redis.call('del', 'a') == redis.call('del', 'b') then %s end", "if redis.call('del', 'a', 'b') ~= 1 then %s end",
    "undeclared = 1 %s",
    "#!lua flags=no-writes\n%s", "while true do end %s", "local s = 'x' while true do s = s .. s end %s", "%s end")]
DELETE_LISTED = "local keys = redis.call('smembers', KEYS[1]) redis.call('del', KEYS[1]) redis.call('del', unpack(keys))"
LIBRARY = """#!lua name=cache
local function forget(keys) return redis.call('del', keys[1]) end
redis.register_function('forget', forget)
server.register_function{function_name = 'drop', callback = forget}
redis.register_function('look', function(keys) return 1 end)"""


def script_fails_half_way(s):
    """Like django-cacheops, it has already deleted the list of the keys, so no retry would find them."""
    joint = s.joint_node()
    entry, far = sorted({1, 2, 3} - {joint})
    names, keys = s.key_of(joint, "names:"), s.some_keys_of(far, 3, "listed:")
    s.store(entry, keys, "old")
    s.ask(entry, "SADD", names, *keys)
    with s.cut([joint], [far]):
        assert "CLUSTERDOWN" in s.error_of(entry, "EVAL", DELETE_LISTED, 1, names)
    s.until(lambda: s.nodes.ask(entry, "EXISTS", *keys) == 0, 3, look=0.1)


def play(s):
    s.until_voting()
    script_fails_half_way(s)
    s.until_voting()
    s.ask(1, "FUNCTION", "LOAD", LIBRARY)
    repeated = [["EVAL", text] for text in REPEATED]
    repeated += [["EVALSHA", s.ask(1, "SCRIPT", "LOAD", DELETE)], ["FCALL", "forget"], ["FCALL", "DROP"]]
    others = [["EVAL", text] for text in NOT_REPEATED] + [["EVAL_RO", DELETE], ["FCALL", "look"], ["EVALSHA", "0" * 40]]
    gone, staying = s.some_keys_of(2, len(repeated), "gone:"), s.some_keys_of(2, len(others))
    kept, forbidden, queued, undeclared = (s.key_of(2, prefix) for prefix in ("kept:", "forbidden:", "queued:", "undeclared:"))
    s.store(1, [*gone, *staying, kept, forbidden, queued, undeclared], "old")
    s.ask(1, "ACL", "SETUSER", "app", "on", "nopass", "+@all", "-del", "~*")
    with s.cut([1]), s.cut([2]):
        sleep(3)
        client = s.client(1)
        for call, key in zip([*repeated, *others, ["EVAL", DELETE]], [*gone, *staying, kept]):
            client.error(*call, 1, key)
        assert "CLUSTERDOWN" in client.error("EVAL", "return redis.call(unpack(ARGV))", 0, "DEL", undeclared)
        client.pipeline([["MULTI"], ["EVAL", DELETE, 1, queued]])
        assert "CLUSTERDOWN" in client.error("EXEC")
        client("AUTH", "app", "")
        assert "CLUSTERDOWN" in client.error("EVAL", DELETE, 1, forbidden)
    s.until(lambda: s.nodes.ask(1, "EXISTS", *staying) is not None)
    sleep(1)
    assert set(values := s.read(3, [*gone, queued, undeclared])) == {None}, values
    assert set(values := s.read(3, [*staying, kept, forbidden])) == {"old"}, values
