"""A burst costs one query, also with Django's two keys for a page, and in the first stampede of a pool."""
from machine import sleep
from scenarios.common.herds import READERS, Pool, herd, new_key

RULES = ":1:views.*; pooled* pool large; large* lease 2000 pool large; leased* lease 2000; edited*"
SETUP = {"nodes": 2, "workers": 2, "options": {"herd-protect": RULES}}
LOAD = 0.25


def django_page(s, page_node):
    header = new_key(s, ":1:views.decorators.cache.cache_header.")
    page = s.key_of(page_node, ":1:views.decorators.cache.cache_page.")

    def visit(client):
        if missed := client("GET", header) is None or client("GET", page) is None:
            sleep(LOAD)
            client("SET", header, "[]")
            sleep(0.005)
            client("SET", page, "html")
        return missed

    clients = [s.client(1 + k % 2) for k in range(6)]
    with s.within(LOAD + 0.1):
        assert sum(result() for result in [s.meanwhile(lambda client=client: visit(client)) for client in clients]) == 1


def pool_lends_the_loaders_connection(s):
    key, lent, other = new_key(s, "pooled"), s.client(1), s.client(1)
    assert lent("GET", key) is None
    second_thread = s.meanwhile(lambda: lent("GET", key))
    sleep(LOAD)
    other("SET", key, "html")
    assert second_thread() is not None

    # The first miss of `lent` was answered over another connection, so it does not make this value stale.
    other("DEL", key)
    assert other("GET", key) is None
    lent("SET", key, "newer")
    assert other("STRLEN", key) == len("newer")


def slow_page_among_quick_ones(s, kind, apart):
    pool = Pool(s, READERS + 1)
    for _ in range(5):
        herd(s, pool, new_key(s, kind), 0.002, readers=1)
    assert herd(s, pool, new_key(s, kind), LOAD, apart=apart)[0] == 2, kind


def edit_during_first_load(s):
    """The refused value must not start a third load while the second one runs."""
    key, loader = new_key(s, "edited"), s.client(1)
    assert loader("GET", key) is None
    results = [s.meanwhile(lambda: herd(s, s.client(1), key, LOAD, readers=1)[0]) for _ in range(5)]
    sleep(0.02)
    s.ask(1, "DEL", key)
    sleep(LOAD)
    assert loader("SET", key, "old") is None
    assert sum(result() for result in results) == 1


def play(s):
    edit_during_first_load(s)
    slow_page_among_quick_ones(s, "large", 0.03)
    slow_page_among_quick_ones(s, "leased", 0.005)
    for page_node in 1, 2:
        django_page(s, page_node)
    pool_lends_the_loaders_connection(s)
