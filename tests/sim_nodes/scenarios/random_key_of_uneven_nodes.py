"""RANDOMKEY gives each key about the same chance, although one node has nearly all of them."""


def play(s):
    many, lonely = s.some_keys_of(1, 200), s.key_of(2)
    s.store(1, many + [lonely], "value")
    drawn = s.pipeline(3, [["RANDOMKEY"]] * 300)
    assert drawn.count(lonely) < 15 and len(set(drawn)) > 100
