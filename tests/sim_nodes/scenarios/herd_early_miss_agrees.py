"""An early miss never contradicts what another command has just said about the key, or says next."""
from machine import sleep

SETUP = {"nodes": 2, "options": {"herd-protect": "page:*"}}
LOAD, TTL = 0.3, 2
STRING_PROBES = ["EXISTS"], ["STRLEN"], ["GETRANGE", 0, 1], ["GETBIT", 0], ["BITCOUNT"], ["DUMP"], ["PEXPIRETIME"], ["SETNX", "x"]
HASH_PROBES = ["TYPE"], ["HLEN"], ["HKEYS"], ["HEXISTS", "f"], ["HSTRLEN", "f"], ["HSCAN", 0], ["HRANDFIELD"]


def nearly_expired(s, key, read):
    loader = s.client(1)
    assert not loader(read, key)
    sleep(LOAD)
    loader.pipeline([["SET", key, "v", "EX", TTL]] if read == "GET" else [["HSET", key, "f", "v"], ["EXPIRE", key, TTL]])
    sleep(TTL - 2.5 * LOAD)
    return key


def play(s):
    keys, one, other = s.keys_of(2, "page:"), s.client(1), s.client(2)
    for read, probes in ("GET", STRING_PROBES), ("HGETALL", HASH_PROBES):
        for command, *words in probes:
            key = nearly_expired(s, next(keys), read)
            one.send([command, key, *words])
            if command == "DUMP":  # its reply is no text
                one = s.client(1)
                sleep(0.01)
            else:
                one.receive()
            assert other(read, key), command
        key = nearly_expired(s, next(keys), read)
        assert not one(read, key)
        assert (one("EXISTS", key), other("PTTL", key), other("TYPE", key)) == (0, -2, "none")
        assert s.client(1)(read, key)
