#!/usr/bin/env python3
"""Plays scenes with real nodes: requests while clients are paused, while keys are at other nodes or at an origin, and
while a client uses MONITOR. README.md explains how to write a scene.

scenes.py [--record] TABLE ORIGIN_PORT ALONE FIRST SECOND THIRD

The last four are nodes, as "port,memcached port,cluster-client-port": a single one, and those of a cluster. The
program changes their origin rules, and is itself the origin, at ORIGIN_PORT. With --record, it prints the table with
the results that it has observed."""
import glob
import os
import re
import sys

import wire
from play import PLACES, Play
from world import World

WAITS = {(False, False): "free", (False, True): "reads", (True, True): "writes", (True, False): "odd"}
REFUSED = {"answer": None, "shows": "", "waits-there": "free"} # the request was refused before it had any effect


class Scene:
    """A row of the table: the request, the expected results, and the wrong results that are marked with `today`."""
    def __init__(self, number, line, comments):
        self.number, self.comments = number, comments
        self.dialect, self.waits, rest = line.split(None, 2)
        self.request, _, self.answer = rest.partition(" =>")
        self.request, self.answer = self.request.strip(), self.answer.strip()
        self.letters = list(dict.fromkeys(re.findall(r"<([a-z])>", self.request)))
        self.places = list(PLACES)[:5 if len(self.letters) > 1 else 3 if self.letters else 2]
        if self.dialect == "cluster":
            del self.places[0]
        self.right, self.today = [], []
        self.got = {}

    def add(self, line):
        words = line.split(None, 1)
        which = self.today if words[0] == "today" else self.right
        if words[0] == "today":
            words = words[1].split(None, 1)
        what, _, value = words[1].partition(" ")
        which.append((words[0].split(","), what, value.strip()))

    def needs_origin(self):
        return any(letter in "nopqvw" for letter in self.letters)

    def play(self, world, origins, monitored):
        for place in self.places:
            got = self.got.setdefault((place, origins), {"answer": set()})
            play = Play(world, self, place)
            play.run()
            got["answer"].add(play.answer)
            if monitored:
                got["shows"] = play.shown
            else:
                got["asks"] = play.asked
            if origins and not self.needs_origin():
                continue # this would be the same as without origins
            for holder in ("",) if place in ("alone", "here") else ("", "-there"):
                play = Play(world, self, place)
                should_pass = self.wanted(place, origins, "waits" + holder) in ("free", "reads")
                waited = play.run("ALL" if monitored else "WRITE", world.nodes["1"] if holder else play.entry,
                                  should_pass and not monitored)
                got["answer"].add(play.answer)
                got.setdefault("waits" + holder, []).append(waited)

    def results(self):
        """Yields each result: the place, whether there were origins, the kind of result, and its value."""
        for (place, origins), got in self.got.items():
            for what, value in got.items():
                if what == "answer":
                    for answer in sorted(value):
                        yield place, origins, what, answer
                    continue
                if what.startswith("waits"):
                    value = WAITS[tuple(value)]
                yield place, origins, what, value

    def usual(self, place, what):
        """Returns the result that is expected if the row does not mention it."""
        if what == "answer":
            return self.answer
        if what.startswith("waits"):
            return self.waits
        if what == "asks":
            return ""
        shown = {}
        if self.waits == "free":
            return "" # the request was refused
        for request in self.request.split(" ; ")[-1].split(" & "):
            for node, line in self.executed(request, place):
                shown.setdefault(node, []).append(wire.MONITORED[self.dialect](line))
        entry = "S" if place == "alone" else "0"
        return " | ".join("%s %s" % (node, ", ".join(line if node == entry else "~" + line for line in shown[node]))
                          for node in sorted(shown))

    def executed(self, request, place):
        """Yields each node that executes something, and what. A request with one key also appears at the node that
        gets it. Of a request with several keys, each node executes a part."""
        entry = "S" if place == "alone" else "0"
        parts, common, node = {}, [], None
        for word in request.split(" "):
            if re.fullmatch("<[a-z]>", word):
                node = PLACES[place][min(self.letters.index(word[1]), 2)]
                parts.setdefault(node, list(common))
            (common if node is None else parts[node]).append(word)
        if len(re.findall("<[a-z]>", request)) < 2:
            return [(entry, request)] + [(node, request) for node in parts if node != entry]
        return [(node, " ".join(words)) for node, words in parts.items()]

    def exception(self, rows, place, origins, what):
        """Returns the first row about this result, and its value."""
        for row in rows:
            places, about, value = row
            if not ("*" in places or place in places or (origins and place + "+" in places)):
                continue
            if about == what:
                return row, value
            if about == "joint" and what in ("shows", "waits-there"):
                return row, "..."
            if about == "refuses" and what in REFUSED:
                return row, value if what == "answer" else REFUSED[what]
        return None, None

    def wanted(self, place, origins, what):
        row, value = self.exception(self.right, place, origins, what)
        return self.usual(place, what) if row is None else value

    def judge(self):
        """Returns all differences, one on each line."""
        unused = list(self.today)
        for place, origins, what, value in self.results():
            wanted = self.wanted(place, origins, what)
            mark, today = self.exception(self.today, place, origins, what)
            if matches(wanted, value):
                continue
            if mark is None or not matches(today, value):
                yield "%s%s: %s\n      wanted: %s\n      got:    %s" % (
                    place, " with origins" if origins else "", what, wanted, value)
            elif mark in unused:
                unused.remove(mark)
        for places, what, _ in unused:
            yield "right by now, take the mark away: today %s %s" % (",".join(places), what)

    def record(self):
        """Returns the row with the observed results. Parts that are right stay as they are, and so do the marks."""
        found = {}
        for place, origins, what, value in self.results():
            wanted = self.wanted(place, origins, what)
            mark, today = self.exception(self.today, place, origins, what)
            if matches(wanted, value) or (mark and matches(today, value)):
                value = wanted
            found.setdefault(place + ("+" if origins else ""), {}).setdefault(what, []).append(value)
        first = next(iter(found.values()))
        self.answer, self.waits = first["answer"][0], first["waits"][0]
        row = "%-7s %-6s %s => %s" % (self.dialect, self.waits, self.request, self.answer)
        print("".join(self.comments) + row.rstrip())
        rows = {}
        for place, values in found.items():
            for what, value in self.odd(place.rstrip("+"), values):
                if place.rstrip("+") not in rows.setdefault((what, value), []):
                    rows[what, value].append(place)
        for (what, value), places in rows.items():
            every = len(places) == len({place for place, _ in self.got})
            print(("    %s %s %s" % ("*" if every else ",".join(places), what, value)).rstrip())
        for places, what, value in self.today:
            print(("    today %s %s %s" % (",".join(places), what, value)).rstrip())

    def odd(self, place, values):
        """Returns the results that differ from the usual ones at this place."""
        odd = [(what, value) for what in values for value in dict.fromkeys(values[what])
               if value != self.usual(place, what)]
        if len(values["answer"]) == 1 and all(values.get(what, [usual]) == [usual] for what, usual in REFUSED.items()
                                              if what != "answer") and ("answer", values["answer"][0]) in odd:
            return [("refuses", values["answer"][0])] + [o for o in odd if o[0] not in REFUSED]
        return odd


def matches(wanted, value):
    return re.fullmatch(re.escape(wanted).replace(r"\.\.\.", ".*"), value, re.S) is not None


def read_table(path):
    scenes, comments = [], []
    for number, line in enumerate(open(path), 1):
        if not line.strip() or line[0] == "#":
            comments.append(line)
        elif line[0] == " ":
            scenes[-1].add(line.strip())
        else:
            scenes.append(Scene(number, line.rstrip("\n"), comments))
            comments = []
    return scenes


def unplayed(scenes, world):
    """Returns the commands that read or write and have no scene."""
    verbs = {"resp": set(), "text": set()}
    for name, flags in re.findall(r'\["([^" |]+)" :-?\d+ \[([^]]*)\]', world.nodes["S"].plain.ask("COMMAND")):
        if "+readonly" in flags or "+write" in flags:
            verbs["resp"].add(name)
    for path in glob.glob(os.path.join(os.environ["CORRAL_ROOT"], "server/**/memcache.def"), recursive=True):
        verbs["text"].update(re.findall(r"(?m)^MEMCACHE\(([^,]+),", open(path).read()))
    assert all(verbs.values())
    verbs["text"].remove("quit") # every scene ends with quit
    for scene in scenes:
        for request in re.split(" [;&] ", scene.request):
            verbs.get(scene.dialect, set()).discard(request.split()[0].lower())
    return sorted(verbs["resp"] | verbs["text"])


def main():
    record = sys.argv[1] == "--record"
    table, origin_port, *ports = sys.argv[2 if record else 1:]
    world = World(int(origin_port), ports)
    scenes = read_table(table)
    for origins in (False, True):
        world.set_origins(origins)
        for monitored in (False, True):
            world.set_monitors(monitored)
            for scene in scenes:
                if origins or not scene.needs_origin():
                    scene.play(world, origins, monitored)
    if record:
        for scene in scenes:
            scene.record()
        return
    failed = 0
    for scene in scenes:
        wrong = list(scene.judge())
        failed += len(wrong) > 0
        if wrong:
            print("%s:%d: %s %s" % (table, scene.number, scene.dialect, scene.request))
            print("".join("   %s\n" % line for line in wrong), end="")
    print("%d scenes, %d failed" % (len(scenes), failed))
    missing = unplayed(scenes, world)
    if missing:
        print("no scene for " + " ".join(missing))
    sys.exit(failed > 0 or len(missing) > 0)


main()
