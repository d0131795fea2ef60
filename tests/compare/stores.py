"""stores.py - applications whose only copy of their data is in the server. Each one gets a Trial."""
import collections

import forms
from trial import MEMORY_MB
from verdict import ABORTS, LOST, MESSAGES, MISSES
from words import batches, gets, names, sets


def random_values(trial, keys, length):
    return {key: trial.random.randbytes(length) for key in keys}


def sessions(trial):
    """Users change their sessions under WATCH, while a page lists who is online. Then a node crashes."""
    def read(keys, absent=MISSES):
        trial.expect(trial.send(gets(keys)), [values[key] for key in keys], absent)

    trial.start(keep="session:*")
    keys = [f"session:{trial.hash_tags[number % 3]}{number}" for number in range(360)]
    values, users = random_values(trial, keys, 800), [trial.connect(k) for k in range(3)]
    with trial.counting_messages():
        for batch in batches(keys, 10):
            trial.send(sets({key: values[key] for key in batch}))
    with trial.counting_messages():
        for number, batch in enumerate(batches(keys, 10)):
            user, change = users[number // 3 % 3], random_values(trial, batch[:1], 800)
            trial.send([["WATCH", batch[0]], ["GET", batch[0]]], user, forms.plain)
            read(batch)
            if trial.send([["MULTI"], *sets(change), ["EXEC"]], user, forms.pipeline)[-1] is None:
                trial.counts[ABORTS] += 1
            else:
                values.update(change)
    read(keys)
    trial.crash()
    read(keys, LOST)
    trial.limits.update({MISSES: 0, ABORTS: 0})
    if not trial.borrows_to_read:
        trial.limits[LOST] = len(keys) // trial.size


def queue(trial):
    """Each node has cached pages, and a backlog that takes 40% of its keep-memory. A dashboard shows the backlogs."""
    def work(queue, number):
        job = random_values(trial, [f"{queue}:job:{number}"], 1000)
        trial.send(sets(random_values(trial, [f"session:{number}"], 800)))
        stored, pushed = trial.send([*sets(job), ["LPUSH", queue, *job]])
        popped, data = trial.send([["RPOP", queue], *gets(job)])
        trial.expect([data], job.values() if stored == b"OK" else [None])
        lengths[queue] += isinstance(pushed, int) - isinstance(popped, bytes)

    trial.start(keep="queue:* session:*")
    node_kb = MEMORY_MB * 1024 // 3
    lengths = {"queue:" + tag: node_kb // 5 for tag in trial.hash_tags}
    pages = random_values(trial, [key for tag in trial.hash_tags for key in names("page:" + tag, node_kb // 70)], 20000)
    for name, length in lengths.items():
        for batch in batches(range(length), 200):
            trial.prepare([["LPUSH", name, *(trial.random.randbytes(1000) for _ in batch)]])
    for batch in batches(sets(pages), 20):
        trial.prepare(batch)
    for numbers in batches(range(90), 30):
        with trial.counting_messages():
            trial.expect(trial.send([["LLEN", name] for name in lengths]), lengths.values())
            for number in numbers:
                work(list(lengths)[number % 3], number)
    trial.counts[MISSES] += trial.prepare([["EXISTS", key] for key in pages]).count(0)
    if not trial.borrows_to_read:
        trial.limits[MISSES] = 0


def timeline(trial):
    """Each post goes to the timelines of its author's followers. These are lists or sorted sets, with or without a TTL."""
    styles = [(lambda key, post: [["LPUSH", key, post]], "LRANGE"),
              (lambda key, post: [["ZADD", key, 1, post]], "ZRANGE"),
              (lambda key, post: [["LPUSH", key, post], ["EXPIRE", key, 3600]], "LRANGE")] * 2
    trial.start()
    posts, followers = random_values(trial, names("post", len(styles)), 500), 100
    with trial.counting_messages():
        for post, (push, read) in zip(posts, styles):
            timelines = names("timeline:" + post, followers)
            trial.send(sets({post: posts[post]}) + [words for key in timelines for words in push(key, post)])
            trial.expect(trial.send([[read, key, 0, 19] for key in timelines[-3:]]), [[post.encode()]] * 3)
        trial.expect(trial.send(gets(posts)), posts.values())
    if trial.form is forms.pipeline:
        trial.limits[MESSAGES] = len(posts) * followers // 3  # half of the pushes for other nodes


def rate_limiter(trial):
    """A sliding window for each user and each address: reads the previous minute, and counts in the current one."""
    trial.start(keep="limit:*")
    hits = collections.Counter()
    with trial.counting_messages():
        for _ in range(120):
            user = trial.random.randrange(400)
            keys = [f"limit:user:{user}", f"limit:address:{user}"]
            hits.update(keys)
            replies = trial.send(gets(key + ":previous" for key in keys) + [["INCR", key] for key in keys] +
                                 [["EXPIRE", key, 3600] for key in keys])
            trial.expect(replies, [None, None, *(hits[key] for key in keys), 1, 1])
