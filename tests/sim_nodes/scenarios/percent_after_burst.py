"""Many keys arrive between two scans for new items. A node that reports 100 % has copied all of them, not only the last ones."""
from scenarios.common import copies

SETUP = copies.SETUP
REPLACE_ALL = """for _, key in ipairs(KEYS) do redis.call('DEL', key) end
for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end"""


def play(s):
    s.until_voting(3)
    tag = s.key_of(2)
    keys = ["{%s}%d" % (tag, n) for n in range(3000)]
    for letter in "ab":  # the first round fills an empty store; the second frees the segment at which the last scan has ended
        copies.until_copied(s)
        s.ask(2, "EVAL", REPLACE_ALL, len(keys), *keys, letter * 2000)
        s.until(lambda: s.nodes.figures(2)["standby_percent"] == "100")
        copies.crash(s, 2)
        assert s.ask(1, "EXISTS", *keys) == len(keys), letter
        s.nodes.start(2)
        s.until_agreed()
        s.until_voting(3)
