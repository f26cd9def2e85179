#!/usr/bin/env python3
"""Measures a catalog in PostgreSQL against a catalog in RocksDB, and prints a Markdown table.

One daemon serves the in-memory S3 server fast_s3. PostgreSQL runs on the same machine, with fsync,
and pg_stat_statements counts its statements. The PUTs create 4 KiB objects, three per folder.
"""
import argparse
import contextlib
import pathlib
import tempfile

from distance import CLIENTS, ENVIRONMENT, Lab, seconds_of
from s3_lab import Cpu, table
from support.postgres import Servers

PAGES = 10


@contextlib.contextmanager
def counting_server(**settings):
    """Yields a PostgreSQL server with fsync and pg_stat_statements."""
    with Servers("a", durable=True, segment_mb=16) as servers:
        Servers.forget()
        server = servers["a"]
        server.stop()
        server.configure(shared_preload_libraries="pg_stat_statements", shared_buffers="2GB",
                         autovacuum="on", **settings)
        server.start()
        server.sql("create extension pg_stat_statements")
        yield server


def statement_totals(server):
    """Returns the number of godwit's statements since the last reset, and their milliseconds."""
    totals = server.sql("select sum(calls), sum(total_exec_time) from pg_stat_statements "
                        "where query like '%godwit%'")
    return tuple(map(float, totals.split("|")))


def start(lab, server):
    """Starts a daemon, whose catalog is in `server` unless that is None."""
    node = lab.start_single({"store": lab.start_store(0)})
    node.s3.create_bucket(Bucket="plain")
    if server is None:
        return node
    node.stop()
    section = f'[stores.store]\ncatalog = "postgres://postgres@127.0.0.1:{server.port}/postgres"\n'
    node.write_config(node.config_path.read_text().replace("[stores.store]\n", section))
    node.godwit("--config", node.config_path, "config", "move-catalogs")
    return node.start(env=ENVIRONMENT)


def measure(node, server, count, work):
    """Returns the rate and the costs of `work`, which makes `count` requests."""
    if server:
        server.sql("select pg_stat_statements_reset()")
    cpu = Cpu([node.process.pid])
    seconds = seconds_of(work)
    text = f"{count / seconds:,.0f}/s, {cpu.seconds_since() / count * 1e6:,.0f} µs in godwit"
    if server is None:
        return text
    statements, milliseconds = statement_totals(server)
    return f"{text}, {statements / count:.2f} statements of {milliseconds / statements:.1f} ms"


def column(options, server):
    with Lab(options) as lab:
        node, count = start(lab, server), lab.scaled(30_000)

        def put():
            lab.fill(node.s3_port, (f"/plain/{number // 3:08}/{number}" for number in range(count)))

        def list_folders():
            for _ in range(PAGES):
                page = node.s3.list_objects_v2(Bucket="plain", Delimiter="/")
                assert len(page["CommonPrefixes"]) == 1000

        return [measure(node, server, count, put), measure(node, server, PAGES, list_folders)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default="build/release")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the number of PUTs")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as options.directory, counting_server() as server:
        names = f"PUT, {CLIENTS} clients", "A page of 1,000 folders"
        table(["Request", "RocksDB", "PostgreSQL", "Target"],
              zip(names, column(options, None), column(options, server),
                  ("0.25 statements", "3 statements")))


if __name__ == "__main__":
    main()
