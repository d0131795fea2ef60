"""history.py - chooses a small history of a cache-aside application from a seed."""
import random
from typing import NamedTuple

SHAPES = ("own", "lifo", "fifo", "shared")
WARM_UPS = ("cold", "calm", "busy", "locked")
THREADS, CROWD = "abcd", "efghijklmnopqrst"


class History(NamedTuple):
    """README.md explains the steps and the other fields."""
    seed: int
    steps: list[str]
    shape: str
    store: str
    warm_up: str
    shares_writer: bool
    has_equal_bytes: bool

    @property
    def has_writer_that_stores(self) -> bool:
        return "S" in self.steps

    def __str__(self) -> str:
        traits = [self.shape, self.store, self.warm_up, *["shared writer"] * self.shares_writer,
                  *["equal bytes"] * self.has_equal_bytes]
        return f"seed {self.seed}: {' '.join(self.steps)} ({', '.join(traits)})"


def steps_of_reader(rng: random.Random, name: str) -> list[str]:
    chances = {"?": 0.25, "~": 0.12, "!": 0.8}
    return [name + "?"] + [name + step for step, chance in chances.items() if rng.random() < chance]


def choose(seed: int, changes: str, stores: list[str]) -> History:
    rng = random.Random(seed)
    actors = [steps_of_reader(rng, name) for name in THREADS[:rng.randint(2, len(THREADS))]]
    actors.append(rng.choices(changes, k=rng.choice((1, 1, 2))))
    for steps, chance in (["_"], 0.3), (["*?", "*!"], 0.1):
        if rng.random() < chance:
            actors.append(steps)
    # The first reader begins, because a change before any miss overtakes nothing.
    turns = [actor for actor in actors for _ in actor][1:]
    rng.shuffle(turns)
    steps = [actor.pop(0) for actor in [actors[0], *turns]]
    shape = rng.choice(SHAPES)
    return History(seed, steps, shape, rng.choice(stores), rng.choice(WARM_UPS),
                   shares_writer=shape != "own" and rng.random() < 0.5, has_equal_bytes=rng.random() < 0.3)
