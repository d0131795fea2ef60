"""Without a rule, the first herd of a kind causes only a few queries in a cluster, too, if a query takes less than 0.2 s."""
from scenarios.common.herds import Pool, herd, new_key


def play(s):
    pool = Pool(s, 101)
    for kind in "first", "second", "third":
        queries, _ = herd(s, pool, new_key(s, kind), 0.13, readers=100, apart=0.00005)
        assert queries <= 14, (kind, queries)
