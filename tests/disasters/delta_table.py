"""Writes or reads a Delta table. Runs in the interpreter that has the package deltalake.

    delta_table.py write URL FILE KEPT   replaces all batches except KEPT with FILE, and vacuums
    delta_table.py read URL FOLDER       saves each batch as a file
"""
import pathlib
import sys

from arro3.core import Array, DataType, Table
from deltalake import DeltaTable, QueryBuilder, write_deltalake

ROW_BYTES = 4096


def write(url, file, kept):
    path = pathlib.Path(file)
    data = path.read_bytes()
    starts = list(range(0, len(data), ROW_BYTES))
    rows = Table.from_pydict({
        "batch": Array([int(path.name)] * len(starts), DataType.int64()),
        "start": Array(starts, DataType.int64()),
        "data": Array([data[start:start + ROW_BYTES] for start in starts], DataType.binary())})
    write_deltalake(url, rows, mode="overwrite", predicate=f"batch != {kept}")
    table = DeltaTable(url)
    table.create_checkpoint()
    table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False)


def read(url, folder):
    query = QueryBuilder().register("batches", DeltaTable(url))
    rows = query.execute("select batch, data from batches order by start").read_all()
    for batch, data in zip(rows["batch"].to_pylist(), rows["data"].to_pylist()):
        with pathlib.Path(folder, str(batch)).open("ab") as file:
            file.write(data)


if __name__ == "__main__":
    {"write": write, "read": read}[sys.argv[1]](*sys.argv[2:])
