"""script_rows.py - rows for scripts and functions."""
import hashlib
import struct

from rows import Row, Rows, Size, document, each, group


SCRIPTS = {
    "unlock": "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
    "window": """local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end
        return {n, redis.call('pttl', KEYS[1])}""",
    "bucket": """local t = redis.call('time') local now = t[1] + t[2] / 1e6
        local s = redis.call('hmget', KEYS[1], 'tokens', 'at') local tokens = math.min(100, (tonumber(s[1]) or
        100) + (now - (tonumber(s[2]) or now)) * tonumber(ARGV[1])) - 0.5
        redis.call('hset', KEYS[1], 'tokens', tokens, 'at', now) redis.call('expire', KEYS[1], 600)
        return {1, tostring(tokens)}""",
    "log": """redis.call('zremrangebyrank', KEYS[1], 0, -20) local t = redis.call('time')
        local n = redis.call('zcard', KEYS[1]) redis.call('zadd', KEYS[1], t[1] * 1000 + t[2] / 1000, t[1] ..
        t[2] .. ARGV[1]) redis.call('pexpire', KEYS[1], 600000) return n""",
    "add": """local o = cmsgpack.unpack(ARGV[1]) local id = redis.call('incr', KEYS[1] .. ':id') local key = KEYS[1] ..
        ':' .. id
        redis.call('hset', key, 'name', o.name, 'data', ARGV[2], 'opts', cjson.encode(o), 'timestamp', o.at, 'delay', 0,
                   'priority', 0)
        redis.call('lpush', KEYS[1] .. ':wait', id) redis.call('zadd', KEYS[1] .. ':marker', 0, '0')
        redis.call('xadd', KEYS[1] .. ':events', 'maxlen', '~', 10000, '*', 'event', 'added', 'id', id) return id""",
    "take": """local id = redis.call('rpoplpush', KEYS[1] .. ':wait', KEYS[1] .. ':active') local key = KEYS[1] .. ':' ..
        id redis.call('set', key .. ':lock', 'token', 'px', 30000) redis.call('hset', key, 'started', ARGV[1])
        redis.call('hincrby', key, 'tries', 1) local job = redis.call('hgetall', key) redis.call('lrem', KEYS[1] ..
        ':active', -1, id) redis.call('del', key, key .. ':lock') return {job, id}""",
    "reserve": """local text = redis.call('get', KEYS[1]) local job = cjson.decode(text) job.attempts = job.attempts + 1
        local again = cjson.encode(job) redis.call('zadd', KEYS[2], 1, again) redis.call('del', KEYS[2])
        return {text, again}""",
    "decode": "return #cjson.decode(ARGV[1]).items",
    "encode": "local t = cjson.decode(ARGV[1]) local n = 0 for i = 1, 10 do n = n + #cjson.encode(t) end return n",
    "msgpack": "local t = cjson.decode(ARGV[1]) for i = 1, 10 do t = cmsgpack.unpack(cmsgpack.pack(t)) end return #t.items",
    "loop": "local r = {} for i = 1, #KEYS do r[i] = redis.call('get', KEYS[i]) end return r",
    "fill": "for i = 1, #KEYS do redis.call('set', KEYS[i], ARGV[1], 'ex', 5000) end return #KEYS",
    "unpack": "return #redis.call('mget', unpack(KEYS))",
    "table": "local all, t = redis.call('hgetall', KEYS[1]), {} for i = 1, #all, 2 do t[all[i]] = all[i + 1] end return #all",
    "pass": "return redis.call('hgetall', KEYS[1])",
    "value": "return #redis.call('get', KEYS[1])",
    "sum": "local s = 0 for i = 1, 10000 do s = s + i % 7 * 2 end return s",
    "text": """local t = {} for i = 1, 100 do t[#t + 1] = string.format('%s:%d', ARGV[1], i) .. ':' .. i end
        return #table.concat(t, ',')""",
    "split": "local n = 0 for word in string.gmatch(ARGV[1], '[^,]+') do n = n + 1 end return n",
    "gsub": "return #string.gsub(ARGV[1], '%d+', '#')",
    "find": "return {string.find(ARGV[1], 'no such', 1, true), string.match(ARGV[1], '\"missing\":(%d+)')}",
    "sort": """local t = {} for i = 1, 1000 do t[i] = i * 7919 % 1009 end table.sort(t, function(a, b) return a > b end)
        return t[1]""",
    "sha": "return redis.sha1hex(ARGV[1])",
    "struct": """local n = 0 for i = 1, 100 do
        n = n + struct.unpack('dLc0', struct.pack('dLc0', i, 5, 'hello')) + bit.band(i, 7) end return n""",
    "pcall": "return type(redis.pcall('lpop', KEYS[1]))",
    "long": "".join(f"local function f{i}(a, b) if a > b then return redis.call('get', a) end return b + {i} end\n"
                    for i in range(150)) + "return 1",
}


@group("script", ("", 1000, 1))
def script(z: Size) -> Rows:
    def run(name: str, keys: list[str], *words: object) -> tuple[object, ...]:
        return "EVALSHA", hashlib.sha1(SCRIPTS[name].encode()).hexdigest(), len(keys), *keys, *words

    options = b"\x83\xa4name\xa5email\xa2at\xcf" + struct.pack(">Q", 1700000000000) + b"\xa8attempts\x03"
    many, short, long = ["{s}:%d" % j for j in range(z.n)], document(1, 500), document(2, z.vary(50000))
    library = """#!lua name=sweep
        redis.register_function{function_name = 'read', flags = {'no-writes'},
                                callback = function(keys) return redis.call('get', keys[1]) end}"""
    yield lambda: [*[("SCRIPT", "LOAD", text) for text in SCRIPTS.values()], *[("SET", key, "v" * 50) for key in many],
                   ("FUNCTION", "LOAD", "REPLACE", library), ("MSET", "{j}short", short, "{j}long", long),
                   ("HSET", "hash", *[w for key in many for w in (key, "value")])]
    yield Row("lock and unlock",
              lambda i: [("SET", "lock:%d" % i, "token", "NX", "PX", 30000), run("unlock", ["lock:%d" % i], "token")],
              common=True)
    yield Row("fixed window", lambda i: run("window", ["window:%d" % i], 600000), common=True)
    yield Row("token bucket", lambda i: run("bucket", ["bucket:%d" % i], 10), common=True)
    yield Row("sliding log", lambda i: run("log", ["log:%d" % (i % 100)], i))
    yield Row("add and take a job", lambda i: [run("add", ["{q}"], options, short), run("take", ["{q}"], 1700000000000)],
              common=True)
    yield Row("reserve a JSON job", lambda i: run("reserve", ["{j}short", "{j}reserved"]), common=True)
    for label, text in ("500 B", short), ("50 KB", long):
        for name, what in (("decode", "cjson.decode"), ("encode", "cjson.encode"), ("msgpack", "cmsgpack"),
                           ("split", "string.gmatch"), ("gsub", "string.gsub"), ("find", "string.find, match"),
                           ("sha", "sha1hex")):
            yield Row("%s, %s" % (what, label), lambda i, name=name, text=text: run(name, [], text))
    yield Row("GET of 50 KB", lambda i: run("value", ["{j}long"]))
    yield Row("GET in a loop over 1000 keys", lambda i: run("loop", many), common=True)
    yield Row("SET in a loop over 1000 keys", lambda i: run("fill", many, "v" * 50))
    yield Row("MGET of unpack(KEYS)", lambda i: run("unpack", many))
    yield Row("HGETALL of 1000 into a table", lambda i: run("table", ["hash"]))
    yield Row("HGETALL of 1000, returned", lambda i: run("pass", ["hash"]))
    for name, what in ("sum", "arithmetic"), ("text", "string.format, concat"), ("sort", "table.sort"), ("struct", "struct, bit"):
        yield Row(what, lambda i, name=name: run(name, [], "prefix"))
    yield Row("pcall that fails", lambda i: run("pcall", [many[0]]), fails=True)
    yield Row("EVAL with a short text", lambda i: ("EVAL", SCRIPTS["unlock"], 1, many[0], "token"))
    yield Row("EVAL with a text of 13 KB", lambda i: ("EVAL", SCRIPTS["long"], 0))
    yield Row("EVAL, each text is new", lambda i: ("EVAL", "return redis.call('exists', KEYS[1]) + %d" % i, 1, many[0]))
    yield Row("SCRIPT LOAD, known", lambda i: ("SCRIPT", "LOAD", SCRIPTS["add"]))
    yield Row("FCALL", lambda i: ("FCALL", "read", 1, many[i % len(many)]), common=True)
    yield from each(("EVAL_RO", SCRIPTS["value"], 1, many[0]), ("EVALSHA_RO", *run("value", many[:1])[1:]),
                    ("FCALL_RO", "read", 1, many[0]), ("FUNCTION", "LIST"))
