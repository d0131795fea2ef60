#!/usr/bin/env python3
"""draw.py - draws the charts in this directory from the tables of the pages in bench/.

    bench/charts/draw.py            writes the charts. `make docs` runs this
    bench/charts/draw.py --check    exits with 1 if a chart differs from its table

A figure is written down only in its table, so a chart cannot show anything else."""
import re
import sys
from dataclasses import dataclass
from html import escape
from pathlib import Path

BENCH = Path(__file__).resolve().parents[1]
# Corral is blue. The other servers differ in brightness, so that the charts also work without colours.
COLOURS = {"Corral": "#0b62c4", "Redis": "#c8551b", "memcached": "#b4b9c0"}
LABELS, PANEL, VALUES, BAR, GAP, MARGIN = 215, 300, 62, 15, 13, 16  # pixels

Row = dict[str, str]


@dataclass
class Panel:
    title: str
    number_format: str
    groups: list[list[float]]  # for each label of the chart, a value for each server


@dataclass
class Chart:
    title: str
    note: str
    servers: list[str]
    labels: list[str]
    panels: list[Panel]


def table(page: str, first_head: str) -> list[Row]:
    """Returns the first table of the page whose first column has this head. An empty first cell repeats the one above."""
    found = re.search(rf"^\| {re.escape(first_head)} \|.*\n(?:\|.*\n)+", (BENCH / page).read_text(), re.MULTILINE)
    if found is None:
        sys.exit(f"bench/{page} has no table that begins with '{first_head}'. Adapt bench/charts/draw.py")
    heads, _, *lines = [[cell.strip(" *") for cell in line[1:-1].split("|")] for line in found[0].splitlines()]
    for above, line in zip(lines, lines[1:]):
        line[0] = line[0] or above[0]
    return [dict(zip(heads, line)) for line in lines]


def label(row: Row) -> str:
    return next(iter(row.values()))


def cell(row: Row, head: str) -> str:
    """Returns the first cell whose head begins like this, so that a new version of a server needs no change here."""
    for name, text in row.items():
        if name.lower().startswith(head.lower()):
            return text
    sys.exit(f"the row '{label(row)}' has no column '{head}'. Adapt bench/charts/draw.py")


def numbers(rows: list[Row], heads: list[str]) -> list[list[float]]:
    return [[float(cell(row, head)) for head in heads] for row in rows]


def ordinary_load() -> Chart:
    rows, servers = table("SPEED.md", "Values and rate"), list(COLOURS)
    hits = [row for row in rows if cell(row, "Figure") == "hit ratio"]
    times = [row for row in rows if cell(row, "Figure").startswith("CPU time")]
    misses = [[100 * (1 - ratio) for ratio in group] for group in numbers(hits, servers)]
    return Chart("A full cache at ordinary load", "Each server has the same memory and one thread. Shorter bars are better.",
                 servers, [label(row).rsplit(",", 1)[0] for row in hits],
                 [Panel("Reads that miss", "{:.1f}%", misses),
                  Panel("CPU time per request", "{:.0f} µs", numbers(times, servers))])


def saturated() -> Chart:
    rows, servers = table("SPEED.md", "CPU time per request, us"), list(COLOURS)
    rows = [row for row in rows if re.match(r"JSON, 1 KB|.*(10|50) KB: reads", label(row))]
    return Chart("A saturated server", "Shorter bars are better.", servers,
                 [label(row).replace("pipelines of 16", "pipelined") for row in rows],
                 [Panel("CPU time per request", "{:.1f} µs", numbers(rows, servers))])


def memory() -> Chart:
    rows = table("MEMORY.md", "Values")
    return Chart("Memory for real data", "Corral compresses the values. Shorter bars are better.", list(COLOURS),
                 [label(row).split(",")[0] for row in rows],
                 [Panel("Bytes per item", "{:.0f}", numbers(rows, ["Corral, `pack yes`", "Redis", "memcached"]))])


def stampedes() -> Chart:
    rows = table("HERDS.md", "Library")
    panels = [Panel(title, "{:.1f}", [[float(cell(row, head).split("/")[cause]) for head in ("Rule", "Redis")] for row in rows])
              for cause, title in enumerate(["The key expires", "The key is deleted"])]
    return Chart("Database queries for one stampede",
                 "Ten application instances, and queries of 300 ms. Corral has one rule. A perfect cache needs 1.",
                 ["Corral", "Redis"], [label(row) for row in rows], panels)


def frameworks() -> Chart:
    rows = {label(row): row for row in table("apps/README.md", "Row")}
    sites = {"django": "Django", "rails": "Rails", "laravel": "Laravel", "symfony": "Symfony, without its file lock",
             "flask": "Flask, with dogpile.cache's lock"}

    def groups(workload: str, head: str) -> list[list[float]]:
        """A cell begins with Redis, and ends with three nodes and the recipe. If all setups agree, it has one number."""
        cells = [re.split("[/,]", cell(rows[f"{site}/{workload}"], head)) for site in sites]
        return [[float(figures[-1]), float(figures[0])] for figures in cells]

    return Chart("Cache stampedes in real frameworks",
                 "Totals of twelve stampedes of ten visitors. Corral has three nodes, and protects the keys. Shorter is better.",
                 ["Corral", "Redis"], list(sites.values()),
                 [Panel("Database queries for new pages", "{:.0f}", groups("burst", "Queries")),
                  Panel("Stale pages after edits during a query", "{:.0f}", groups("race", "Stale pages"))])


def text(x: float, y: float, words: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{escape(words)}</text>'


def box(x: float, y: float, width: float, colour: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.1f}" height="{BAR - 2}" fill="{colour}"/>'


def draw(chart: Chart) -> str:
    """All bars of a panel begin at zero, and have the same scale."""
    top, left, step = 118, MARGIN + LABELS, BAR * len(chart.servers) + GAP
    width, height = left + PANEL * max(len(chart.panels), 2) + MARGIN, top + step * len(chart.labels) + MARGIN - GAP
    room = (width - left - MARGIN) / len(chart.panels)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
             'font-family="sans-serif" font-size="12" fill="#1f2328" role="img">',
             f"<title>{escape(chart.title)}</title>",
             '<rect width="100%" height="100%" fill="#fff"/>',
             text(MARGIN, 30, chart.title, ' font-size="17" font-weight="bold"'),
             text(MARGIN, 50, chart.note, ' fill="#59636e"')]
    for i, server in enumerate(chart.servers):
        parts += [box(MARGIN + 80 * i, 65, BAR - 2, COLOURS[server]), text(MARGIN + 80 * i + 18, 76, server)]
    for i, name in enumerate(chart.labels):
        parts.append(text(left - 10, top + step * i + (step - GAP) / 2 + 3, name, ' text-anchor="end"'))
    for column, panel in enumerate(chart.panels):
        x, scale = left + room * column, (room - VALUES) / max(max(group) for group in panel.groups)
        parts.append(text(x, top - 10, panel.title, ' font-weight="bold"'))
        for i, group in enumerate(panel.groups):
            for k, (server, value) in enumerate(zip(chart.servers, group)):
                y = top + step * i + BAR * k
                parts += [box(x, y, value * scale, COLOURS[server]),
                          text(x + value * scale + 5, y + 11, panel.number_format.format(value))]
    return "\n".join([*parts, "</svg>\n"])


def main() -> None:
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit(__doc__)
    for make in ordinary_load, saturated, memory, stampedes, frameworks:
        file, picture = BENCH / "charts" / f"{make.__name__}.svg", draw(make())
        if not sys.argv[1:]:
            file.write_text(picture, encoding="utf-8")
        elif not file.exists() or file.read_text(encoding="utf-8") != picture:
            sys.exit(f"bench/charts/{file.name} differs from its table. Run `make docs`")


if __name__ == "__main__":
    main()
