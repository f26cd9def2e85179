#!/usr/bin/env python3
"""Measures a region of several nodes on PostgreSQL, etcd and MinIO, and prints a Markdown table.

  1  the busiest node's CPU time per PUT, with four shards on one node and on four nodes
  2  each event loop's share of the CPU time, with four shards on one node
  3  statements per PUT and per page of folders
  4  the CPU time of godwit and PostgreSQL per request, as a catalog grows a hundredfold
  5  takeovers from a killed and from a frozen owner
  6  a failover of PostgreSQL with Patroni; needs root

All servers share this machine. PostgreSQL uses fsync; MinIO and etcd keep their files in memory.
Objects have 4 KiB. An incorrect response fails its row and the exit status; a missed target does not.
"""
import argparse
import contextlib
import itertools
import json
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import time
import traceback

from distance import BODY, CLIENTS, SEMI_SYNC, TIMEOUT, concurrently
from postgres_catalog import PAGES, counting_server, statement_totals
from s3_lab import Cpu, Signer, share_of_busy_cores, table
from scaling_clients import Client, Writers
from support.gateway import KEY, SECRET, client_of
from support.minio import Minio
from support.sharded import ShardedGroup, bucket_in, shard_of
from support.wait import eventually

SHARDS = 4
BUCKETS = [bucket_in(number % SHARDS, SHARDS, f"load{number}") for number in range(64)]
LATE_WRITE_SECONDS = 8
PATRONI_TIMEOUTS = {"ttl": 20, "loop_wait": 2, "retry_timeout": 3}
PATRONI_LAB = pathlib.Path(__file__).resolve().parents[1] / "pg/tests/patroni/run.sh"


class Lab(contextlib.ExitStack):
    """Starts groups, which share one PostgreSQL server, and sends requests to them."""

    def __init__(self, options):
        super().__init__()
        self.options, self.database, self.serial = options, None, itertools.count()
        self.random = random.Random(0)
        self.bodies = self.enter_context(tempfile.NamedTemporaryFile(buffering=0))
        self.bodies.write(BODY)

    def scaled(self, count):
        return max(1, round(count * self.options.scale))

    def empty_database(self):
        """Drops the catalogs of the previous group, and returns the database's URL."""
        if not self.database:
            self.database = self.enter_context(counting_server(max_connections=200))
        self.database.sql("drop schema public cascade; create schema public; "
                          "create extension pg_stat_statements")
        return f"postgres://postgres@127.0.0.1:{self.database.port}/postgres"

    @contextlib.contextmanager
    def group(self, buckets, catalog=None, others=(), **layout):
        """Yields a running ShardedGroup that has `buckets`."""
        with tempfile.TemporaryDirectory(dir="/dev/shm") as home, \
                ShardedGroup(self.options.godwit, home, others=others,
                             catalog=catalog or self.empty_database(), **layout) as group:
            try:
                s3 = group.start().fra[0].s3()
                concurrently(lambda name: s3.create_bucket(Bucket=name), buckets, SHARDS)
                yield group
            except Exception:
                for node in group.nodes:
                    print(f"{node.name} logged:\n{node.log()[-2000:]}", file=sys.stderr)
                raise

    def send(self, method, paths_by_node):
        """Requests each path from its node. The clients are divided evenly among the nodes."""
        sent, received = (len(BODY), 0) if method == "PUT" else (0, len(BODY))

        def load(node):
            signer = Signer(node.s3_port, KEY, SECRET)
            heads = b"".join(signer.head(method, path, sent) for path in paths_by_node[node])
            command = (self.options.build / "bench/s3_load", node.s3_port,
                       CLIENTS // len(paths_by_node), TIMEOUT, self.bodies.name, sent, received)
            subprocess.run(map(str, command), input=heads, stdout=subprocess.DEVNULL, check=True)

        concurrently(load, paths_by_node)

    def put_to_all_buckets(self, count, node_for):
        """Creates `count` objects, each through the node `node_for(bucket)`."""
        paths = {}
        for bucket in itertools.islice(itertools.cycle(BUCKETS), count):
            paths.setdefault(node_for(bucket), []).append(f"/{bucket}/{next(self.serial):08}")
        self.send("PUT", paths)


# Each row yields lines of a test, a result, a target, and whether the target is met.

def busiest_microseconds(lab, group, node_for):
    """Returns the busiest node's CPU time, divided by the PUTs of all nodes."""
    lab.put_to_all_buckets(4 * CLIENTS, node_for)  # Opens the connections.
    count, clocks = lab.scaled(10_000), [Cpu([node.process.pid]) for node in group.fra]
    lab.put_to_all_buckets(count, node_for)
    return max(cpu.seconds_since() for cpu in clocks) / count * 1e6


def nodes(lab):
    with lab.group(BUCKETS, nodes=1) as group:
        alone = busiest_microseconds(lab, group, lambda _: group.fra[0])
    with lab.group(BUCKETS, nodes=4) as group:
        owners = group.owners()
        for route, target, node_for in (
                ("the owners", 3.4, lambda bucket: owners[shard_of(bucket, SHARDS)]),
                ("random nodes", 2.3, lambda _: lab.random.choice(group.fra))):
            cost = busiest_microseconds(lab, group, node_for)
            assert group.owners() == owners, "a shard moved during the measurement"
            yield (f"Four nodes against one, both with four shards; 64 buckets, through {route}",
                   f"{alone / cost:.2f} times: {cost:.0f} against {alone:.0f} µs per PUT on the "
                   "busiest node", f"{target} times", alone / cost >= target)


def event_loops_of(pid):
    """Returns the /proc folders of the threads that wait in epoll, with the main thread first."""
    threads = sorted(pathlib.Path(f"/proc/{pid}/task").iterdir(), key=lambda t: t.name != str(pid))
    loops = [thread for thread in threads
             if (thread / "wchan").read_text() in ("ep_poll", "do_epoll_wait")]
    assert len(loops) == 1 + SHARDS and loops[0] == threads[0], loops
    return loops


def event_loops(lab):
    with lab.group(BUCKETS, nodes=1) as group:
        (node,) = group.fra
        loops = eventually(lambda: event_loops_of(node.process.pid), timeout=10, ignoring=[OSError])

        def nanoseconds():
            return [int((loop / "schedstat").read_text().split()[0]) for loop in loops]

        before = nanoseconds()
        lab.put_to_all_buckets(lab.scaled(6000), lambda _: node)
        used = [now - then for now, then in zip(nanoseconds(), before)]
        front, *shards = (f"{100 * each / sum(used):.0f} %" for each in used)
        yield ("Four shards on one node: the event loops' CPU time for PUTs",
               f"main thread {front}; shards {', '.join(shards)}", "at most 40 % each",
               max(used) <= 0.4 * sum(used))


def statements(lab):
    def line(test, target, count, work):
        lab.database.sql("select pg_stat_statements_reset()")
        work()
        each = statement_totals(lab.database)[0] / count
        return test, f"{each:.2f} statements", f"at most {target}", round(each, 2) <= target

    with lab.group(["plain", *BUCKETS], nodes=1) as group:
        (node,), folders = group.fra, lab.scaled(2000)
        paths, s3 = [f"/plain/{n // 3:08}/{n}" for n in range(3 * folders)], node.s3()
        page_size = min(folders, 1000)

        def list_folders():
            for _ in range(PAGES):
                page = s3.list_objects_v2(Bucket="plain", Delimiter="/")
                assert len(page["CommonPrefixes"]) == page_size

        yield line(f"PUT, {CLIENTS} clients on one shard", 0.25, len(paths),
                   lambda: lab.send("PUT", {node: paths}))
        yield line(f"PUT, {CLIENTS} clients spread over four shards", 0.25, len(paths),
                   lambda: lab.put_to_all_buckets(len(paths), lambda _: node))
        yield line(f"A page of {page_size:,} folders", 3, PAGES, list_folders)


def fill_catalog(database, numbers):
    """Copies the row of plain/seed to one key per number. The daemon must be stopped."""
    name, step = f"godwit_catalog_{database.sql('select id from godwit_catalogs')}", 1_000_000
    for first in numbers[::step]:
        # See src/replica/catalog.h. The bytes after the value replace StoredRow.row.key with 15 bytes.
        database.sql(rf"""
            insert into {name} select '\x7201'::bytea || new_key || '\x00'::bytea,
                                      value || '\x1211120f'::bytea || new_key
            from {name}, generate_series({first}, {min(first + step, numbers.stop) - 1}) n,
                 convert_to('plain/' || lpad(n::text, 9, '0'), 'UTF8') new_key
            where key = '\x7201'::bytea || 'plain/seed'::bytea || '\x00'::bytea""")
    database.sql(f"vacuum analyze {name}")
    database.sql("checkpoint")


def request_costs(lab, group, keys):
    """Returns the CPU microseconds of godwit and PostgreSQL per request, at random positions."""
    (node,) = group.fra
    paths = [f"/plain/{lab.random.randrange(keys):09}-{next(lab.serial)}"
             for _ in range(lab.scaled(6000))]
    pages = [f"/plain?list-type=2&max-keys=100&start-after={lab.random.randrange(keys - 100):09}"
             for _ in range(lab.scaled(2000))]

    def list_pages():
        with contextlib.closing(Client(node)) as client:
            for page in pages:
                status, body = client.call("GET", page)
                assert body.count(b"<Key>") == 100, (status, body)

    def cost(count, work):
        group.start()  # The row cache is empty.
        cpu = Cpu([node.process.pid, *lab.database.processes()])
        work()
        cpu.pids = [node.process.pid, *lab.database.processes()]  # Includes new connections.
        seconds = cpu.seconds_since()
        node.stop()
        return seconds / count * 1e6

    return {"PUT": cost(len(paths), lambda: lab.send("PUT", {node: paths})),
            "GET": cost(len(paths), lambda: lab.send("GET", {node: paths})),
            "Listing of 100 keys": cost(len(pages), list_pages)}


def growth(lab):
    few, many = lab.scaled(100_000), lab.scaled(10_000_000)
    with lab.group(["plain"], nodes=1, shards=1) as group:
        lab.send("PUT", {group.fra[0]: ["/plain/seed"]})
        group.fra[0].stop()
        fill_catalog(lab.database, range(few))
        small = request_costs(lab, group, few)
        fill_catalog(lab.database, range(few, many))
        for request, cost in request_costs(lab, group, many).items():
            change = 100 * (cost / small[request] - 1)
            yield (f"{request}, from {few:,} to {many:,} keys",
                   f"{change:+.0f} %: {small[request]:.0f} to {cost:.0f} µs of CPU",
                   "within 25 %", abs(change) <= 25)


@contextlib.contextmanager
def killed(node):
    node.kill()
    yield
    node.start()


def takeover(group, name, fault, min_seconds):
    """Returns the line for one `fault` of the owner of shard 0."""
    def epochs():
        return [shard["epoch"] for shard in gateway.status()["shards"]]

    (victim, gateway, *_), buckets = group.owners(), BUCKETS[:SHARDS]
    before, s3 = epochs(), gateway.s3()
    with Writers([gateway] * 2, buckets) as writers:
        writers.wait_for_writes()
        began = time.monotonic()
        with fault(victim):
            writers.wait_for_writes()
            time.sleep(max(0, began + min_seconds - time.monotonic()))
            ended = time.monotonic()
        eventually(lambda: set(group.owners()) == set(group.fra), interval=0.5)
        writers.wait_for_writes()
        handback = writers.longest_stall(buckets, ended, time.monotonic())
    group.wait_settled()
    resumed = writers.longest_stall(buckets[:1], began, ended)
    stall = writers.longest_stall(buckets[1:], began, ended)
    errors = sum(began < when < ended for each in buckets[1:] for when in writers.failures[each])
    has_scanned = any(s3.list_objects_v2(Bucket=each, Prefix="unscanned")["KeyCount"]
                      for each in buckets)
    lost, has_new_epoch = writers.count_lost(victim), epochs() != before
    return (f"{name} an owner for {ended - began:.0f} s",
            f"writes resume after {resumed:.1f} s; {'a' if has_new_epoch else 'no'} new epoch; "
            f"{'a' if has_scanned else 'no'} scan; {lost} writes lost; other shards stall "
            f"{stall:.2f} s with {errors} errors; the node's return stalls a shard {handback:.1f} s",
            "5 s, no new epoch, no scan, other shards unaffected",
            resumed <= 5 and stall < 1 and not (has_new_epoch or has_scanned or lost or errors))


def takeovers(lab):
    settings = f'{SEMI_SYNC}late_write_window = "{LATE_WRITE_SECONDS}s"'
    with lab.group(BUCKETS[:SHARDS], nodes=SHARDS, others=["nyc"], group=settings) as group:
        store = client_of(group.minio.url, Minio.ACCESS_KEY, Minio.SECRET_KEY)
        for bucket in BUCKETS[:SHARDS]:  # A scan would import these objects.
            store.put_object(Bucket=Minio.BUCKET, Key=f"{bucket}/unscanned", Body=b"x")
        yield takeover(group, "Kill", killed, 0)
        for seconds in 0, 2 * LATE_WRITE_SECONDS:
            yield takeover(group, "Freeze", lambda node: node.frozen(), seconds)


def patroni(lab):
    """Runs this program again in the private network of the Patroni lab."""
    command = [PATRONI_LAB, lab.options.build, sys.executable, __file__, "--in-patroni-lab",
               "--godwit", lab.options.godwit]
    yield json.loads(subprocess.check_output(command))


def fail_postgres_over(lab):
    import lab as patroni_lab  # Only run.sh puts this module on the path.

    hosts, buckets = ",".join(patroni_lab.ADDRESSES[name] for name in "abc"), BUCKETS[:SHARDS]
    with patroni_lab.Lab(durable=True, synchronous_mode_strict=True, **PATRONI_TIMEOUTS) as cluster, \
            lab.group(buckets, f"postgres://postgres@{hosts}/postgres", nodes=2) as group:
        with Writers(group.fra * 2, buckets) as writers:
            writers.wait_for_writes(200)
            leader, began = cluster.leader(), time.monotonic()
            cluster.kill_machine(leader)
            cluster.wait_for("a new leader", lambda: cluster.leader() not in ("", leader))
            elected = time.monotonic() - began
            writers.wait_for_writes(100)
            stall = writers.longest_stall(buckets, began, time.monotonic())
        for node in group.fra:  # Cached rows could hide a loss.
            node.kill()
        lost = writers.count_lost(group.start().fra[0])
        total = sum(map(len, writers.acknowledged.values()))
        return ("Kill Patroni's leader under load",
                f"{lost} of {total:,} acknowledged writes lost; new leader after {elected:.1f} s, "
                f"writes resume after {stall:.1f} s", "none lost", lost == 0)


ROWS = dict(enumerate((nodes, event_loops, statements, growth, takeovers, patroni), start=1))
NOTES = {
    4: "SQL fills the catalog with copies of one row, without objects. The CPU "
       "time is that of godwit and PostgreSQL, with an empty row cache.",
    5: f"late_write_window is shortened to {LATE_WRITE_SECONDS} s. Writes are semi_sync to a second "
       "region. A shard is unaffected if it has no error and no stall of 1 s during the fault.",
    6: f"Patroni runs in strict synchronous mode, with a ttl of {PATRONI_TIMEOUTS['ttl']} s. Every "
       "acknowledged write is read back and listed after a restart of all nodes."}


def run(number, lab):
    """Yields the table's lines for one row."""
    print(f"{time.strftime('%X')} running row {number}", file=sys.stderr, flush=True)
    try:
        for *texts, is_met in ROWS[number](lab):
            yield str(number), *texts, "met" if is_met else "missed"
    except Exception as error:
        traceback.print_exc()
        yield str(number), ROWS[number].__name__, type(error).__name__, "", "failed"


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, default="build/release",
                        help="the directory with godwit and s3_load")
    parser.add_argument("--godwit", type=pathlib.Path, help="the daemon (default: BUILD/godwit)")
    parser.add_argument("--scale", type=float, default=1,
                        help="a factor for the numbers of requests and keys in rows 1 to 4")
    parser.add_argument("--rows", nargs="+", type=int, choices=ROWS, default=list(ROWS))
    parser.add_argument("--in-patroni-lab", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    options.godwit = options.godwit or options.build / "godwit"
    with Lab(options) as lab:
        if options.in_patroni_lab:
            print(json.dumps(fail_postgres_over(lab)))
            return 0
        print(f"{share_of_busy_cores():.0%} of {os.cpu_count()} cores were busy before the run.\n")
        lines = [line for number in options.rows for line in run(number, lab)]
    table(["Row", "Test", "Result", "Target", "Verdict"], lines)
    for number in sorted(NOTES.keys() & options.rows):
        print(f"Row {number}: {NOTES[number]}")
    return int(any(line[-1] == "failed" for line in lines))


if __name__ == "__main__":
    sys.exit(main())
