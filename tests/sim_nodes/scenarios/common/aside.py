"""A node is cut off until the others serve its slots, so it has to drop its kept keys."""

SETUP = {"options": {"keep": "kept:*", "pack": "no"}}


def lose_keys(s, k: int, count: int, size: int = 10) -> list[str]:
    keys = s.some_keys_of(k, count, "kept:")
    s.store(k, keys, "x" * size)
    with s.cut([k]):
        s.until_agreed(*set(s.nodes.running()) - {k})
    return keys
