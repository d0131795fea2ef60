"""Readers that keep hanging up wait less for a while, unless their rule names `park`. A crash of many is no such sign."""
from machine import now, sleep
from scenarios.common.herds import Pool, herd, new_key

SETUP = {"nodes": 2, "options": {"herd-protect": "named* park 700 lease 9000; page* lease 9000"}}
TIMEOUT = 0.12


def wait_of(s, key, *other_keys):
    loader, reader = s.client(1), s.client(1)
    assert loader("GET", key) is None
    began = now()
    reader("MGET" if other_keys else "GET", key, *other_keys)
    return round(now() - began, 2)


def give_up(s, key, count):
    loader, *readers = (s.client(1) for _ in range(count + 1))
    assert loader("GET", key) is None
    for reader in readers:
        reader.send(["GET", key])
    sleep(TIMEOUT)
    for reader in readers:
        reader.close()
    sleep(0.2)


def play(s):
    local = s.keys_of(1, "page:")
    give_up(s, new_key(s, "page"), 20)
    assert wait_of(s, next(local)) >= 0.79

    give_up(s, next(local), 1)
    give_up(s, new_key(s, "page"), 1)
    waits = wait_of(s, next(local)), wait_of(s, new_key(s, "page")), wait_of(s, new_key(s, "page"), s.key_of(1, "other:"))
    assert all(0.05 <= wait <= 0.08 for wait in waits), waits
    assert herd(s, Pool(s, 25), new_key(s, "page-quick"), 0.02)[0] <= 2
    assert min(wait_of(s, s.key_of(1, "named:")), wait_of(s, new_key(s, "named"))) >= 0.69

    sleep(600)
    assert wait_of(s, new_key(s, "page-later")) >= 0.79
