#!/usr/bin/python3
"""Draws the plots of the README and the benchmark pages from those pages' tables, into docs/images.

Run this script after changing one of those tables.
"""
import re
from pathlib import Path

from matplotlib.figure import Figure
from s3_lab import markdown

DOCS = Path(__file__).resolve().parent.parent / "docs"
COLORS = ["#0b6e99", "#a0a7ad", "#d5d9dc"]  # godwit first, then its peers
TARGETS = "internals/targets.md"
EARLIER = "internals/earlier-benchmarks.md"
# The README's chart is transparent, so these colors must contrast with both white and black.
ACCENT, GRAY = "#1f83c4", "#757d87"
CPU_TABLE = "CPU per request"
# The table rows that this chart shows.
PANELS = ["PUT 4 KiB", "GET 4 KiB", "HEAD 4 KiB, read before", "DELETE 4 KiB", "List 1,000 keys",
          "PUT 64 MiB", "GET 64 MiB", "Versioned overwrite", "Two sites: overwrite", "Three nodes: PUT"]
SERVERS = ["godwit", "MinIO", "Garage", "SeaweedFS"]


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


def draw_peers():
    """Writes benchmark-peers.png, with one panel per workload."""
    table = read_table(TARGETS, CPU_TABLE)
    figure = Figure(figsize=(10.5, 3.8), layout="constrained")
    figure.suptitle("CPU time of all nodes per request (lower is better)", color=GRAY)
    panels = figure.subplots(2, len(PANELS) // 2, sharey="row").flat
    for axes, row in zip(panels, filter(table.get, PANELS)):
        cells = {server: table[row][server] for server in SERVERS if table[row][server]}
        values = [number_before("[µm]s", text) for text in cells.values()]
        bars = axes.barh(list(cells), values, 0.65, color=[ACCENT] + [GRAY] * (len(cells) - 1))
        axes.bar_label(bars, cells.values(), padding=3, color=GRAY, size=9)
        axes.set_title(row, loc="left", color=GRAY, size=9, weight="bold")
        axes.set(xlim=(0, 1.9 * max(values)), xticks=[], frame_on=False)
        axes.tick_params(length=0, colors=GRAY)
        axes.yaxis.set_inverted(True)
    figure.savefig(DOCS / "images/benchmark-peers.png", dpi=200, transparent=True)


def update_table(path, head, rows):
    """Replaces or adds `rows` in the page's table that has the header `head`."""
    header = " | ".join(head)
    cells = {name: row.values() for name, row in read_table(path, header).items()}
    cells.update({row[0]: row[1:] for row in rows})
    text = markdown(head, [[name, *row] for name, row in cells.items()])
    page = DOCS / path
    page.write_text(re.sub(rf"(?m)^\| {re.escape(header)} (\|.*\n)+", text, page.read_text("utf-8")), "utf-8")


def summarize():
    """Writes the wins and losses of the CPU table to benchmarks.md."""
    update_table("benchmarks.md", ["Workload", "godwit", "Ratio to the best peer", "Result"],
                 [[name, row["godwit"], row["Ratio"], "**wins**" if number_before("×", row["Ratio"]) < 1 else "loses"]
                  for name, row in read_table(TARGETS, CPU_TABLE).items()])


def publish(head, rows):
    """Records measured rows, and updates the summary and the chart that derive from them."""
    update_table(TARGETS, head, rows)
    if head[0] == CPU_TABLE:
        summarize()
        draw_peers()


def main():
    summarize()
    draw_peers()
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
