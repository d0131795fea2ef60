"""A node is cut off until the others serve its slots. With a volatile- policy, the loss of its keys without a TTL is
reported, and they are set aside. This also holds if a standby saves the keys that keep names."""
from last_copies import aside_files, records_in

SETUP = {"options": {"maxmemory-policy": "volatile-lru", "keep": "kept:*", "standby": "kept", "pack": "no"}}


def play(s):
    s.until(lambda: all(s.info(k, "kept_protected") == "yes" for k in s.nodes.places), look=0.1)
    kept, lasting, expiring = (s.key_of(3, prefix) for prefix in ("kept:", "lasting:", "expiring:"))
    s.store(3, [kept, lasting], "value")
    s.store(3, [expiring], "value", "EX", 3600)
    with s.cut([3]):
        s.until_agreed(1, 2)
        assert s.read(1, [kept, lasting]) == ["value", None]
        assert any("from a replica" in s.ask(k, "INFO", "persistence") for k in (1, 2))
    s.until_logged(3, "kept_keys_set_aside")
    written = b"".join(map(records_in, aside_files(s.nodes)))
    assert [key for key in (kept, lasting, expiring) if key.encode() in written] == [lasting]
    assert s.info(3, "kept_loss_reported") == 1
