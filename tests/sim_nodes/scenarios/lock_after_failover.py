"""After a crash, values of invalidated keys are doubtful. But a lock with such a name can still be taken."""


def play(s):
    locks = s.some_keys_of(3, 10, "shop:lock:")
    s.read(1, [s.key_of(k, "shop:page:") for k in (1, 2)])
    s.until_voting()
    with s.frozen(3):
        s.until_agreed(1, 2)
        s.ask(1, "INVALIDATE", "PREFIX", "shop:")
        assert s.pipeline(1, (["SET", lock, "mine", "NX"] for lock in locks)) == ["OK"] * len(locks)
