#!/usr/bin/python3
"""Draws the plots of docs/internals/earlier-benchmarks.md from its tables, into docs/images.

Run this script after changing one of those tables.
"""
import re
from pathlib import Path

from matplotlib.figure import Figure

DOCS = Path(__file__).resolve().parent.parent / "docs"
COLORS = ["#0b6e99", "#a0a7ad", "#d5d9dc"]  # godwit first, then its peers


def read_table(first_columns):
    """Returns the table whose header starts with `first_columns`, as {row: {column: text}}."""
    page = (DOCS / "internals/earlier-benchmarks.md").read_text(encoding="utf-8")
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


def main():
    copies = read_table("Workload | godwit | rclone defaults")
    draw("benchmark-copy", "Client CPU seconds, RGW to RGW (lower is better)", copies,
         list(copies)[:3], ["godwit", "rclone defaults", "rclone tuned"], "CPU-s")
    lags = read_table("Workload | godwit | Ceph multisite")
    draw("benchmark-multisite", "Seconds until both regions match (lower is better)", lags,
         list(lags)[1:], ["godwit", "Ceph multisite"], "s")
    servers = read_table("As a server: 4 KiB, 16 clients")
    draw("benchmark-server", "Requests per second, 4 KiB (higher is better)", servers,
         ["GET", "PUT"], ["godwit on `rocksdb:`", "SeaweedFS", "RGW"], "/s")


if __name__ == "__main__":
    main()
