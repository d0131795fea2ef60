"""With a rule, no load undoes a delete or a write, in the orders that hide best which load a value comes from."""
from machine import sleep

SETUP = {"workers": 2, "options": {"herd-protect": "soft* deletes soft; * park 0"}}
SCHEDULES = 2

# A step is a connection and "miss", "del", or a value that it stores. After each one, "old" must not be in the cache,
# unless the step ends with "?" because nobody can know it yet. "!" says that the value must be there.
STORIES = {
    "herd": "a miss, b miss, a miss, a one!, b two!, a three!",
    "writer": "a miss, b miss, c new!, a old, b old",
    "writer_in_a_pool": "a miss, b new!, c old",
    "writer_on_the_same_connection": "a miss, a miss, a new!, a old?, a old",
    "two_writes_of_one_thread": "a miss, a one!, a two!",
    "process_that_merges_its_loads": "a miss, b del, a miss, a old, a new",
    "old_value_comes_last": "a miss, a miss, b del, a miss, a new, a old, a old",
    "load_after_the_old_one": "a miss, b del, a old, a miss, a new!",
    "one_thread_or_two": "a miss, a del, a miss, a old",
    "equal_bytes": "a miss, b del, b miss, c miss, b new, c new!, a old",
    "first_herd_of_a_pool": "a miss, b miss, c miss, a del, d miss, d old",
}


def tell(s, k, key, story):
    clients = {name: s.client(k) for name in "abcd"}
    for name, step in map(str.split, story.split(", ")):
        value = step.rstrip("?!")
        clients[name](*{"miss": ("GET", key), "del": ("DEL", key)}.get(step, ("SET", key, value)))
        cached = s.ask(2, "GETRANGE", key, 0, -1)
        assert cached == value if step[-1] == "!" else cached != "old" or step[-1] == "?", (key, name, step, cached)
        sleep(0.01)


def slow_key_of_a_pool(s, k):
    one, other = s.client(k), s.client(k)
    *quick, slow = s.some_keys_of(2, 40, "slow%d:" % k)
    for key in quick:
        assert one("GET", key) is None and other("SET", key, "value") == "OK"
        one, other = other, one
    assert one("GET", slow) is None and other("DEL", slow) == 0
    one.socket.close()  # the pool closes an idle connection
    sleep(8)
    assert other("GET", slow) is None and other("SET", slow, "old") == "OK" and other("EXISTS", slow) == 0


def soft_delete(s, k):
    one, other, key = s.client(k), s.client(k), s.key_of(2, "soft%d:" % k)
    for ttl, shown in (60, 10), (2, 2):
        s.ask(k, "SET", key, "old", "EX", ttl)
        assert one("DEL", key) == 1 and one("EXISTS", key) == 0
        sleep(shown - 0.2)
        assert one("DEL", key) == 0 and one("GET", key) is None and other("GET", key) == "old"
        sleep(0.3)
        read = s.meanwhile(lambda: other("GET", key))
        sleep(0.01)
        assert one("SET", key, "new") == "OK" and read() is None  # the last waiter reloads
        assert one("GET", key) == "new" and other("SET", key, "new") == "OK"


def play(s):
    s.until_voting()
    for k in 1, 2:
        for name, story in STORIES.items():
            tell(s, k, s.key_of(2, "%s%d:" % (name, k)), story)
        slow_key_of_a_pool(s, k)
        soft_delete(s, k)
