"""precedence.py - a graph without cycles that says in constant time whether one request precedes another.

Requests are numbered in the order of their ends. So those that ended before a request began are all numbers below a
limit, and a bit mask is needed only for the requests that overlap it. A new edge changes only such masks.

Real time would need an edge for almost every pair. Instead, there is a chain of extra vertices, the moments. Each request
has an edge from the last moment before its begin, and one to the first moment after its end."""
from bisect import bisect_left
from collections.abc import Sequence
from heapq import heappop, heappush


class Precedence:
    def __init__(self, begins: Sequence[float], ends: Sequence[float]) -> None:
        """`ends` must be sorted. Requests with equal times count as concurrent."""
        self.count = len(ends)
        self.limits = [bisect_left(ends, begin) for begin in begins]
        moments = {limit: self.count + i for i, limit in enumerate(sorted({*self.limits, self.count}))}
        self.successors: list[list[int]] = [[] for _ in range(self.count + len(moments))]
        for request, limit in enumerate(self.limits):
            self.successors[moments[limit]].append(request)
        previous = 0
        for limit, moment in moments.items():
            for request in range(previous, limit):
                self.successors[request].append(moment)
            if moment > self.count:
                self.successors[moment - 1].append(moment)
            previous = limit
        self.limits += moments
        self.masks = [0] * len(self.limits)
        self.inferences: dict[tuple[int, int], int] = {}  # numbers the edges that were inferred from others

    def precedes(self, first: int, second: int) -> bool:
        bit = first - self.limits[second]
        return bit < 0 or self.masks[second] >> bit & 1 == 1

    def add(self, first: int, second: int, is_inferred: bool = False) -> None:
        """The caller has checked that this edge closes no cycle."""
        if self.precedes(first, second):
            return
        self.successors[first].append(second)
        if is_inferred:
            self.inferences[first, second] = len(self.inferences) + 1
        limits, masks = self.limits, self.masks
        limit = limits[first]
        mask = masks[first] | 1 << first - limit
        stack = [second]
        while stack:
            vertex = stack.pop()
            if not self.precedes(first, vertex):
                shift = limit - limits[vertex]
                masks[vertex] |= (mask + 1 << shift) - 1 if shift > 0 else mask >> -shift
                stack += self.successors[vertex]

    def path(self, first: int, last: int) -> list[int]:
        """Returns the requests of a short path, with both ends. `first` must precede `last`.

        It uses the earliest inferences that suffice, because later ones may have been drawn from this very order."""
        parents: dict[int, int] = {}
        heap = [(0, 0, first, first)]
        while last not in parents:
            latest, length, vertex, parent = heappop(heap)
            if vertex in parents:
                continue
            parents[vertex] = parent
            is_request = vertex < self.count
            for successor in [last] if vertex < self.limits[last] else self.successors[vertex]:
                if successor >= self.count:
                    leads_there = self.limits[successor] <= last
                else:
                    leads_there = successor == last or self.precedes(successor, last)
                if leads_there:
                    heappush(heap, (max(latest, self.inferences.get((vertex, successor), 0)), length + (successor < self.count),
                                    successor, vertex if is_request else parent))
        path = [last]
        while path[-1] != first:
            path.append(parents[path[-1]])
        return path[::-1]
