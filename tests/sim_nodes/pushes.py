"""pushes.py - producers that store jobs and push their ids in one pipeline, and workers that expect the data of each id.

The values of a job are "1" and then "2". So a worker that reads "1" has got the id too early, whatever keys were lost."""
import itertools

from caller import Callers
from history import GET, OK, SET, Violation

PRODUCERS, WORKERS, QUEUES = 2, 2, 2
PAUSE = 0.3  # seconds at most between two pipelines of a producer
POP_SECONDS = 0.3
LIMITS = [[], [], [["EXPIRE", 600]], [["LTRIM", 0, 999], ["EXPIRE", 600]]]  # of a queue, after each push


def check(writes, reads):
    """`writes` has the second write of each job, by its key. A write that has failed promises nothing."""
    return [Violation(read.key, "a job was pushed before its data was stored", [writes[read.key], read]) for read in reads
            if read.outcome == OK and read.value == b"1" and read.key in writes and writes[read.key].outcome == OK]


class Pushes(Callers):
    NAME = "pushes"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.writes, self.reads, self.numbers = {}, [], itertools.count(1)
        for _ in range(PRODUCERS):
            self.run(self.produce, self.caller())
        for number in range(WORKERS):
            self.run(self.work, self.caller(), "push:queue:%d" % (number % QUEUES))

    def produce(self, call):
        while not self.over.is_set():
            jobs = ["push:job:%d" % next(self.numbers) for _ in range(call.rng.choice([1, 2, 6]))]
            call.pipeline([(SET, job, [["SET", job, 1, "EX", 20]]) for job in jobs])
            self.over.wait(call.rng.uniform(0, PAUSE))  # so that a delay of a node can begin between the two writes
            queues = ["push:queue:%d" % call.rng.randrange(QUEUES) for _ in range(call.rng.choice([1, len(jobs)]))]
            limits = call.rng.choice(LIMITS)
            stores = [(SET, job, [["SET", job, 2, "EX", 20]]) for job in jobs]
            pushes = [(SET, queue, [["LPUSH", queue, job], *([command, queue, *words] for command, *words in limits)])
                      for job, queue in zip(jobs, itertools.cycle(queues))]
            done = call.pipeline(call.rng.choice([stores + pushes, list(itertools.chain(*zip(stores, pushes)))]))
            self.writes.update((o.key, o) for o in done if o.key in jobs)

    def work(self, call, queue):
        while not self.over.is_set():
            o = call(SET, queue, ["BRPOP", queue, POP_SECONDS])
            if o.outcome == OK and o.value:
                self.reads.append(call(GET, o.value[1].decode(), ["GET", o.value[1]]))
            else:
                self.over.wait(POP_SECONDS)

    def wrong(self, _):
        return check(self.writes, self.reads)
