"""measure.py - times rows on several servers, and compares each of Corral's builds with the best peer."""
import re
import statistics
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import collection_rows  # noqa: F401
import connection_rows  # noqa: F401
import key_rows  # noqa: F401
import memcached_rows  # noqa: F401
import script_rows  # noqa: F401
import stream_rows  # noqa: F401
from rows import GROUPS, Prepare, Refused, Row, Size
from targets import Target, blocks_of

from lib.resp import ReplyError  # targets.py has added tests/ to the path

ROUNDS = 5
UNITS_MAX = 60000


@dataclass
class Result:
    name: str
    figures: dict[str, float]  # for each server
    ratios: dict[str, float]  # for each build of Corral, if a peer has the row


def loaded_rows(servers: list[Target], seed: int, wanted: Callable[[Row], object], most: int = sys.maxsize) -> Iterator[Row]:
    """Yields the wanted rows, each while the servers have the data of its group. No size is above `most`."""
    for name, function, (label, n, keys) in GROUPS:
        fill, *rows = function(Size(label, min(n, most), keys, seed))
        for row in rows:
            row.name = f"{name}{', ' if label else ''}{label}: {row.name}"
        if rows := list(filter(wanted, rows)):
            protocol, flush = ("resp", ("FLUSHALL", "SYNC")) if rows[0].protocol == "resp" else ("text", b"flush_all\r\n")
            blocks = blocks_of([flush, *fill()])
            for server in servers:
                if protocol in server.links:
                    server.links[protocol].load(blocks)
        while rows:
            yield rows.pop(0)  # so that its encoded requests are freed


def timed(server: Target, prepare: Prepare, units: int) -> float:
    play = prepare(units)
    before = server.cpu_seconds()
    play()
    return server.cpu_seconds() - before


def measure(row: Row, servers: list[Target], seconds: float) -> Result:
    """Each server works for about so many seconds in a round. A peer that refuses the row is left out."""
    errors = {server: server.errors() for server in servers if row.protocol in server.links}
    sessions = {server: (row.session or row.requests)(server) for server in errors}
    plans = {}

    def check_replies(server: Target) -> None:
        if server.errors() != errors[server] and not row.fails:
            raise Refused(f"{server.name} has replied with an error in the row {row.name}")

    for server, session in sessions.items():
        try:
            prepare, units = next(session), row.units or 1
            used = timed(server, prepare, units)
            check_replies(server)
        except (Refused, ReplyError):
            if not server.is_peer:
                raise
            continue
        while not row.units and used < seconds / 5 and units * 4 < UNITS_MAX:
            units *= 4
            used = timed(server, prepare, units)
        plans[server] = prepare, row.units or max(1, min(int(units * seconds / used), UNITS_MAX))

    times: dict[Target, list[float]] = {server: [] for server in plans}
    order = list(plans)
    for done in range(1, ROUNDS + 1):
        order = order[1:] + order[:1]
        for server in order:
            times[server].append(timed(server, *plans[server]) / plans[server][1])
        if done >= 3 and max(each[-1] for each in times.values()) > 5 * seconds:
            break
    for server in plans:
        check_replies(server)
    for session in sessions.values():
        next(session, None)

    best = min((each for server, each in times.items() if server.is_peer), key=statistics.median, default=None)
    return Result(row.name, {server.name: statistics.median(each) * 1e6 for server, each in times.items()},
                  {server.name: statistics.median(a / b for a, b in zip(each, best))
                   for server, each in times.items() if best and not server.is_peer})


def figure(value: float | None) -> str:
    return f"{'-' if value is None else format(value, '.0f' if value >= 100 else '.1f' if value >= 10 else '.2f'):>10}"


def report(results: list[Result], names: list[str], unit: str) -> None:
    """Prints the rows, the worst one first, and then the means."""
    builds = [name for name in names if any(name in result.ratios for result in results)]
    print(f"ratio to the best peer | {unit}")
    print("".join(f"{name:>10}" for name in builds), "|" + "".join(f"{name:>10}" for name in names))
    for result in sorted(results, key=lambda result: -result.ratios.get(names[0], 0)):
        print("".join(figure(result.ratios.get(name)) for name in builds),
              "|" + "".join(figure(result.figures.get(name)) for name in names), "", result.name)
    families: dict[str, list[Result]] = {"all": results}
    for result in results:
        families.setdefault(re.split("[,:]", result.name)[0], []).append(result)
    for name in builds:
        print(f"\n{name:<20}      rows  geo. mean   above 1   above 2")
        for family, members in families.items():
            if ratios := [result.ratios[name] for result in members if name in result.ratios]:
                shares = [sum(ratio > limit for ratio in ratios) / len(ratios) for limit in (1, 2)]
                print(f"{family:<20}{len(ratios):10}{statistics.geometric_mean(ratios):11.2f}{shares[0]:10.1%}{shares[1]:10.1%}")
