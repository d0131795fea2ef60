"""Compares the replies to COMMAND with those of redis-server. Clients learn from them where the keys are and what a
command does.

REAL_PORT is the port of redis-server."""

import os
import re
import sys

sys.modules["hiredis"] = None  # hiredis cannot read replies that are nested as deeply as COMMAND DOCS
import redis

from check import *

corral = redis.Connection(port=REDIS_PORT)
real = redis.Connection(port=int(os.environ["REAL_PORT"]))

# These are described as in redis 7.2, because scripts may call commands that block since then. RESTORE-ASKING is only
# for nodes of redis.
NEWER = {"zrank", "zrevrank", "blmove", "blpop", "brpop", "brpoplpush", "bzpopmax", "bzpopmin", "restore-asking"}

# Requests whose keys are not simply the first argument.
LINES = """
GET a|SET a 1|SET a 1 GET|MGET a b c|MSET a 1 b 2|DEL a b|BITFIELD a GET u8 0|BITFIELD a SET u8 0 1|BITOP AND to a b
EVAL s 2 a b c|EVAL s 0|EVALSHA s 1 a b|FCALL f 2 a b c|FCALL_RO f 1 a|EVAL_RO s 1 a
SINTERCARD 2 a b LIMIT 1|SUNIONSTORE to a b|SMOVE a b member|ZUNION 2 a b WEIGHTS 1 2|ZUNIONSTORE to 2 a b AGGREGATE MAX
ZRANGESTORE to a 0 -1|ZMPOP 2 a b MIN|LMPOP 1 a LEFT|LMOVE a b LEFT LEFT|COPY a b|RENAME a b|GETEX a EX 1|LCS a b
OBJECT ENCODING a|MEMORY USAGE a|XREAD STREAMS a 0|PING|CONFIG GET a|GET|EVAL s x|NOTHING a
""".replace("\n", "|").strip("|").split("|")


def ask(connection, *words):
    connection.send_command(*words)
    try:
        return connection.read_response()
    except redis.ResponseError as error:
        return str(error)


def names(connection, *words):
    return {name.decode() for name in ask(connection, "COMMAND", "LIST", *words)}


ours, theirs = names(corral), names(real)
# Each later version of Redis changes some flags, categories and tips, and adds arguments. So the first eight fields come
# from a recording of 7.0, and the running server provides the rest.
version = tuple(map(int, re.search(rb"redis_version:(\d+)\.(\d+)", ask(real, "INFO", "server")).groups()))
is_later = version > (7, 0)
with open(os.path.join(os.path.dirname(__file__), "../../wire/redis-7.0/commands.txt"), "rb") as file:
    recorded = {words[0].decode(): words for words in map(bytes.split, file)}
both = sorted((ours & theirs & set(recorded)) - NEWER)


def told(connection, name):
    """Without its subcommands, which have names of their own; sets in one order."""
    info = ask(connection, "COMMAND", "INFO", name)[0]
    return [sorted(part) if isinstance(part, list) and i in (2, 6, 7) else part for i, part in enumerate(info[:9])]


def as_in_redis_7_0(name):
    info = told(real, name)
    if is_later:
        info[1:8] = [sorted(set(word.split(b",")) - {b"-"}) if i in (2, 6, 7) else int(word)
                     for i, word in enumerate(recorded[name]) if i > 0]
        if name == "sinterstore":
            info[8][0][1] = [b"RW", b"update"]
    return info


def info():
    true("most of redis's commands", len(both) > 250)
    for name in both:
        same(name, told(corral, name), as_in_redis_7_0(name))


def by_category():
    for category in ask(real, "ACL", "CAT"):
        filter = "FILTERBY", "ACLCAT", category
        same(category, sorted(names(corral, *filter) & set(both)),
             [name for name in both if b"@" + category in recorded[name][6].split(b",")])


def keys():
    for line in LINES:
        words = line.split(" ")
        if words[0].lower() not in ours and words[0] != "NOTHING" or is_later and len(words) == 1:
            continue
        for verb in "GETKEYS", "GETKEYSANDFLAGS":
            got, want = (ask(one, "COMMAND", verb, *words) for one in (corral, real))
            same(f"{verb} {line}", got, want)


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def with_subcommands(docs):
    """Returns the description of each command and subcommand by its name."""
    found = {}
    for name, about in pairs(docs).items():
        found[name.decode()] = pairs(about)
        found.update(with_subcommands(pairs(about).get(b"subcommands", [])))
    return found


def words_of(arguments):
    """Returns all words that a request may contain, for example EX."""
    found = set()
    for argument in map(pairs, arguments):
        found |= {argument[b"token"]} if b"token" in argument else set()
        found |= words_of(argument.get(b"arguments", []))
    return found


def docs():
    """Compares COMMAND DOCS. The summaries are our own texts, but everything by which a client sorts commands must be
    the same, and redis-cli must be able to suggest the same arguments."""
    mine, other = (with_subcommands(ask(one, "COMMAND", "DOCS")) for one in (corral, real))
    for name in set(mine) & set(other):
        arguments, wanted = mine[name].get(b"arguments", []), other[name].get(b"arguments", [])
        true(f"{name}: arguments", arguments or not wanted)
        if version <= (8, 8):  # Corral cannot know the arguments of later versions
            left_out = {b"SLAVE", b"$", b"IDMP", b"IDMPAUTO"} | ({b"SLOTS", b"SAMPLE"} if name == "hotkeys|start" else set())
            same(f"{name}: missing words", words_of(wanted) - words_of(arguments) - left_out, set())
    for name in set(mine) - set(other):
        most = ask(corral, "COMMAND", "INFO", name)[0][1]
        true(f"{name}: arguments", b"arguments" in mine[name] or b"subcommands" in mine[name] or
             abs(most) == 1 + name.count("|"))

    mine, other = ({name: about for name, about in one.items() if "|" not in name} for one in (mine, other))
    same("all", sorted(mine), sorted(name for name in ours if "|" not in name))
    for name in sorted(set(mine) & set(other) - NEWER):
        same(name, [mine[name][b"group"], mine[name][b"since"]], [other[name][b"group"], other[name][b"since"]])
        true(f"{name}: summary", mine[name][b"summary"])


life(info, by_category, keys, docs)
