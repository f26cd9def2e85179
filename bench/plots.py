#!/usr/bin/python3
"""Draws the plots of the README and the benchmark pages from those pages' tables, into docs/images.

Run this script after changing one of those tables.
"""
import re
from pathlib import Path

from matplotlib.figure import Figure

DOCS = Path(__file__).resolve().parent.parent / "docs"
COLORS = ["#0b6e99", "#a0a7ad", "#d5d9dc"]  # godwit first, then its peers
EARLIER = "internals/earlier-benchmarks.md"
# The README's chart is transparent, so these colors must contrast with both white and black.
ACCENT, GRAY = "#1f83c4", "#757d87"
# The title, the table row and the unit of each panel of that chart.
PANELS = [
    ("PUT 4 KiB\nCPU µs", "PUT 4 KiB: CPU", "µs"),
    ("GET 4 KiB\nCPU µs", "GET 4 KiB: CPU", "µs"),
    ("List 1,000 keys\nCPU ms", "A page of 1,000 of 10,000 keys, flat: CPU", "ms"),
    ("HEAD 4 KiB\nCPU µs", "HEAD 4 KiB: CPU", "µs"),
    ("PUT 4 × 64 MiB\nseconds", "Four concurrent PUTs of 64 MiB: time", "s"),
]


def read_table(path, first_columns):
    """Returns the table whose header starts with `first_columns`, as {row: {column: text}}."""
    page = (DOCS / path).read_text(encoding="utf-8")
    lines = page[page.index(f"| {first_columns} |"):].split("\n\n")[0].splitlines()
    header, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in lines)
    return {row[0]: dict(zip(header[1:], row[1:])) for row in rows}


def number_before(unit, text):
    """Returns the first number in `text` that is followed by `unit`."""
    return float(re.search(rf"([\d,.]+) ?{unit}", text)[1].replace(",", ""))


def draw(name, title, table, rows, columns, unit):
    """Writes NAME.png, with one group of bars per row and one bar per column."""
    figure = Figure(figsize=(8, 0.9 + 0.25 * len(rows) * (len(columns) + 1)), layout="constrained")
    axes = figure.subplots()
    height = 1 / (len(columns) + 1)
    for index, (column, color) in enumerate(zip(columns, COLORS)):
        values = [number_before(unit, table[row][column]) for row in rows]
        positions = [row + (index - (len(columns) - 1) / 2) * height for row in range(len(rows))]
        bars = axes.barh(positions, values, height, color=color, label=column.replace("`", ""))
        axes.bar_label(bars, [f"{value:,g}" for value in values], padding=3)
    axes.set_yticks(range(len(rows)), [re.split(r",? \(|, RGW", row)[0] for row in rows])
    axes.invert_yaxis()
    axes.set_title(title, loc="left")
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(frameon=False, loc="center left", bbox_to_anchor=(1.02, 0.5))
    figure.savefig(DOCS / f"images/{name}.png", dpi=100)


def draw_peers(table):
    """Writes benchmark-peers.png, with one panel per workload. Each panel names its winner."""
    figure = Figure(figsize=(9, 2.4), layout="constrained")
    figure.suptitle("One node on two cores, without replication (lower is better)", color=GRAY)
    for axes, (title, row, unit) in zip(figure.subplots(1, len(PANELS), sharey=True), PANELS):
        values = {server: number_before(unit, text) for server, text in table[row].items()}
        colors = {server: ACCENT if server == "godwit" else GRAY for server in values}
        winner = min(values, key=values.get)
        bars = axes.barh(list(values), values.values(), 0.65, color=list(colors.values()))
        axes.bar_label(bars, [f"{value:,g}" for value in values.values()], padding=3, color=GRAY)
        axes.set_title(title, loc="left", color=GRAY, size=10, weight="bold")
        axes.set_xlabel(f"Best: {winner}", loc="left", color=colors[winner], weight="bold")
        axes.set(xlim=(0, 1.5 * max(values.values())), xticks=[], frame_on=False)
        axes.tick_params(length=0, colors=GRAY)
        axes.yaxis.set_inverted(True)
    figure.savefig(DOCS / "images/benchmark-peers.png", dpi=200, transparent=True)


def main():
    draw_peers(read_table("benchmarks.md", "Workload | godwit | MinIO"))
    copies = read_table(EARLIER, "Workload | godwit | rclone defaults")
    draw("benchmark-copy", "Client CPU seconds, RGW to RGW (lower is better)", copies,
         list(copies)[:3], ["godwit", "rclone defaults", "rclone tuned"], "CPU-s")
    lags = read_table(EARLIER, "Workload | godwit | Ceph multisite")
    draw("benchmark-multisite", "Seconds until both regions match (lower is better)", lags,
         list(lags)[1:], ["godwit", "Ceph multisite"], "s")
    servers = read_table(EARLIER, "As a server: 4 KiB, 16 clients")
    draw("benchmark-server", "Requests per second, 4 KiB (higher is better)", servers,
         ["GET", "PUT"], ["godwit on `rocksdb:`", "SeaweedFS", "RGW"], "/s")


if __name__ == "__main__":
    main()
