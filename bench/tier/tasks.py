"""tasks.py - an event loop for generators, with the clock and the sockets of a world."""
import heapq
import itertools
from collections import deque
from collections.abc import Generator
from typing import Any, TypeVar

from worlds import World

T = TypeVar("T")
# A task yields the seconds that it wants to sleep. Or it yields a socket, events and a deadline, and learns if they came.
Task = Generator[float | tuple[int, int, float], Any, T]


class Loop:
    def __init__(self, world: World) -> None:
        self.world, self.numbers = world, itertools.count()
        self.ready: deque[tuple[Task[None], bool | None]] = deque()
        self.waits: dict[int, Task[None]] = {}
        self.deadlines: list[tuple[float, int]] = []
        self.wait_of_socket: dict[int, int] = {}

    def spawn(self, task: Task[None]) -> None:
        self.ready.append((task, None))

    def run(self, main: Task[None]) -> None:
        self.spawn(main)
        while True:
            while not self.ready:
                self.wait()
            task, value = self.ready.popleft()
            try:
                awaited = task.send(value)
            except StopIteration:
                if task is main:
                    return
                continue
            number = next(self.numbers)
            self.waits[number] = task
            if isinstance(awaited, tuple):
                fd, events, deadline = awaited
                self.wait_of_socket[fd] = number
                self.world.watch(fd, events)
            else:
                deadline = self.world.now() + awaited
            heapq.heappush(self.deadlines, (deadline, number))

    def wait(self) -> None:
        while self.deadlines[0][1] not in self.waits:
            heapq.heappop(self.deadlines)
        for fd in self.world.wait(self.deadlines[0][0]):
            self.wake(self.wait_of_socket.pop(fd, -1), True)
        now = self.world.now()
        while self.deadlines and self.deadlines[0][0] <= now:
            self.wake(heapq.heappop(self.deadlines)[1], False)

    def wake(self, number: int, is_ready: bool) -> None:
        if number in self.waits:
            self.ready.append((self.waits.pop(number), is_ready))
