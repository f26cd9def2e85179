"""What can go wrong, by name. To add a fault, add a function here; `--faults` then knows it.

`@fault(fits)` is for one that hurts the daemon or the group: a function of (round, seconds, chance)
that returns when all is well again. `round` is a rounds.Round.

`@store_fault(kinds, sides)` is for one that hurts a store: a context manager of (store), which is hurt
until the block ends. Each side makes a fault of it: target_NAME and primary_NAME happen under load; at
boot_NAME the daemon is killed, and finds a target so when it starts. Without a primary there are
store_NAME and boot_NAME.

`fits(options)` says whether it can happen. Of a store fault, it does so beside the `kinds` of store.
"""
import contextlib
import http.client
import os
import shutil
import signal
import subprocess
import tempfile
import time
from dataclasses import dataclass
from typing import Callable

from cluster import GROUP, KINDS, NAMES, SMALL_DISK, Clock, Daemon, gateway_mode
from load import COLD, make_body
from stores import DirectoryStore

LARGE = 40_000_000  # bytes: goes in parts


@dataclass(frozen=True)
class Fault:
    run: Callable
    fits: Callable  # whether it can happen, by the options


FAULTS = {}


def always(_options):
    return True


def with_primary(options):
    return options.topology == "primary_replica"


def without_primary(options):
    return not with_primary(options)


def may_part(options):
    """Not where S3 clients count on all stores having a write: see cluster.gateway_mode."""
    return without_primary(options) and not (options.gateway and gateway_mode(options) == "sync")


def with_etcd(options):
    return with_primary(options) and options.nodes


def with_small_disks(options):
    return options.small_disks


def fault(fits=always):
    def register(function):
        FAULTS[function.__name__] = Fault(function, fits)
        return function
    return register


def store_fault(kinds, sides=("target", "primary"), fits=always, replaces=False, also=()):
    """`replaces`: for a while its files are others, or cannot be read. `also`: kinds of store that it
    happens to only in a group without a primary."""
    def register(hurt):
        for side in ("store", *sides):
            def run(round_, seconds, chance, side=side):
                hurt_store(round_, seconds, chance, side, hurt, replaces, kinds + also)

            def fits_side(options, side=side):
                there = {*KINDS[options.stores]}
                if with_primary(options):
                    return fits(options) and side != "store" and there <= {*kinds}
                return fits(options) and side in ("store", "boot") and bool(there & {*kinds, *also})
            FAULTS[f"{side}_{hurt.__name__}"] = Fault(run, fits_side)
        return hurt
    return register


def choose_store(cluster, chance, side, kinds):
    if side == "store" or without_primary(cluster.options):
        return chance.choice([store.name for store in cluster.stores.values() if store.kind in kinds])
    cluster.status()  # tells who is primary
    targets = [name for name in cluster.stores if name != cluster.primary]
    return cluster.primary if side == "primary" else chance.choice(targets)


def hurt_store(round_, seconds, chance, side, hurt, replaces, kinds):
    cluster = round_.cluster
    name = choose_store(cluster, chance, side, kinds)
    with round_.take_store(name) as taken:
        if not taken:
            cluster.log(f"{hurt.__name__}: left out, another store is away")
            return
        if side == "primary":
            round_.lost.add("primary")
        if replaces:
            round_.replaced.add(name)
        cluster.log(f"{side} {name}: {hurt.__name__} for {seconds:.1f} s")
        if side == "boot":
            boot(round_, cluster.daemon_of(name), hurt(cluster.stores[name]), seconds)
        else:
            with hurt(cluster.stores[name]):
                time.sleep(seconds)
        round_.last_replaced = cluster.now()
        cluster.log(f"{side} {name}: well again")


def boot(round_, daemon, hurt, seconds):
    """It is killed, and finds a store hurt when it starts."""
    with daemon.lock:
        with contextlib.ExitStack() as stack:
            with round_.at_rest():
                daemon.kill()
                stack.enter_context(hurt)
            if len(daemon.names) > 1:
                restart(daemon)
            else:
                daemon.launch()  # it may wait for its only store, or end
            time.sleep(seconds)
        restart(daemon)


def restart(daemon):
    """Until it is ready."""
    if daemon.start():
        daemon.cluster.log(f"{daemon} runs")
    else:
        daemon.cluster.violation(f"{daemon} does not start again")


def choose_daemon(round_, chance):
    cluster = round_.cluster
    if cluster.etcd and chance.random() < 0.6:
        return cluster.daemon_of(cluster.primary)
    return chance.choice(cluster.daemons)


# Of the daemon.

@fault()
def kill(round_, seconds, chance):
    """kill -9."""
    daemon = choose_daemon(round_, chance)
    with daemon.lock:
        daemon.kill()
        round_.cluster.log(f"{daemon} was killed")
        time.sleep(chance.uniform(0, min(seconds, 3)))
        restart(daemon)


@fault()
def kill_at_start(round_, _seconds, chance):
    """kill -9, and twice more while it starts."""
    daemon = choose_daemon(round_, chance)
    with daemon.lock:
        for _ in range(3):
            daemon.kill()
            round_.cluster.log(f"{daemon} was killed")
            daemon.launch()
            time.sleep(chance.uniform(0, 0.8))
        daemon.kill()
        restart(daemon)


@fault()
def terminate(round_, _seconds, chance):
    """SIGTERM, as at an update."""
    cluster, daemon = round_.cluster, choose_daemon(round_, chance)
    with daemon.lock:
        code = daemon.terminate()
        cluster.log(f"SIGTERM: {daemon} ended with {code}")
        if code != 0:
            cluster.violation(f"SIGTERM: {daemon} ended with {code}")
        restart(daemon)


@fault()
def stop(round_, seconds, chance):
    """SIGSTOP: the machine sleeps."""
    cluster, daemon = round_.cluster, choose_daemon(round_, chance)
    with daemon.lock:
        cluster.log(f"{daemon} is stopped for {seconds:.1f} s")
        with daemon.stopped():
            time.sleep(seconds)
        cluster.log(f"{daemon} goes on")


@fault(lambda _options: Clock.is_installed())
def clock(round_, seconds, chance):
    """The time of day jumps, and jumps back."""
    cluster, daemon = round_.cluster, choose_daemon(round_, chance)
    step = chance.choice([-3700, -60, -5, 5, 45, 3700])
    cluster.log(f"the clock of {daemon}: {step:+d} s for {seconds:.1f} s")
    begin = cluster.now()
    daemon.clock.step(step)
    time.sleep(seconds)
    daemon.clock.step(0)
    cluster.versions.clock_steps.append((begin, cluster.now(), step))
    cluster.log(f"the clock of {daemon}: right again")


@fault()
def data_restored(round_, seconds, chance):
    """The daemon crashes, and its data_dir is set back to an older snapshot."""
    cluster, daemon = round_.cluster, choose_daemon(round_, chance)
    data = daemon.data_dir
    with daemon.lock:
        with daemon.stopped():
            subprocess.run(["cp", "-a", data, data + ".snapshot"], check=True)
        cluster.log(f"{daemon}: snapshot of data_dir taken")
        time.sleep(seconds)
        cluster.status()  # tells who is primary
        if chance.random() < 0.5:
            with round_.at_rest():
                daemon.kill()
        else:
            round_.restored = cluster.now()
            daemon.kill()
        round_.set_back = cluster.now()
        shutil.rmtree(data)
        os.rename(data + ".snapshot", data)
        cluster.log(f"{daemon} was killed, data_dir set back")
        if not daemon.start(patience=8):  # it may refuse, and must not believe it
            cluster.log("refused; begins with an empty data_dir")
            round_.restored = cluster.now()
            if daemon.is_running():
                daemon.kill()
            shutil.rmtree(data)
            daemon.write_config()
            restart(daemon)


@fault(with_etcd)
def cut_off(round_, seconds, chance):
    """A daemon reaches no other one, or no etcd, or neither. Its clients reach it."""
    daemon = choose_daemon(round_, chance)
    daemon.cut_from = chance.choice([{"nodes", "etcd"}, {"nodes", "etcd"}, {"nodes"}, {"etcd"}])
    round_.cluster.log(f"{daemon} is cut off from {sorted(daemon.cut_from)} for {seconds:.1f} s")
    time.sleep(seconds)
    daemon.cut_from = set()


@fault(with_etcd)
def etcd_killed(round_, seconds, _chance):
    cluster = round_.cluster
    with cluster.etcd.lock:
        cluster.etcd.kill()
        cluster.log(f"etcd is away for {seconds:.1f} s")
        time.sleep(seconds)
        cluster.etcd.start()


@fault(with_etcd)
def machine_restored(round_, seconds, chance):
    """A machine is set back to a snapshot of its store and its data_dir."""
    cluster, daemon = round_.cluster, choose_daemon(round_, chance)
    store, data = daemon.stores[0], daemon.data_dir
    with round_.take_store(store.name) as taken:
        if not taken:
            cluster.log("machine_restored: left out, another store is away")
            return
        round_.replaced.add(store.name)
        with daemon.lock:
            with daemon.stopped():
                store.copy()
                subprocess.run(["cp", "-a", data, data + ".snapshot"], check=True)
            time.sleep(seconds)
            with round_.at_rest():
                daemon.kill()
            round_.set_back = cluster.now()
            store.set_back()
            shutil.rmtree(data)
            os.rename(data + ".snapshot", data)
            cluster.log(f"{daemon} was killed, its machine set back by {seconds:.1f} s")
            restart(daemon)


@fault(with_small_disks)
def data_full(round_, seconds, _chance):
    """The disk of the data_dir is full."""
    cluster = round_.cluster
    cluster.log(f"data_dir: full for {seconds:.1f} s")
    with filled(cluster.volumes["data"]):
        time.sleep(seconds)
    cluster.log("data_dir: has room again")


@fault(lambda options: options.nodes and options.stores != "s3")
def cloned(round_, seconds, chance):
    """A machine is copied while it runs, and the copy is started beside it."""
    cluster = round_.cluster
    name = choose_store(cluster, chance, "store", ("file", "rocksdb"))
    daemon, store = cluster.daemon_of(name), cluster.stores[name]
    with round_.take_store(name) as taken:
        if not taken:
            cluster.log("cloned: left out, another store is away")
            return
        home = tempfile.mkdtemp(prefix=f"clone-{name}.", dir=cluster.home)
        copy = DirectoryStore(store.kind, name, home)
        clone = Daemon(cluster, [copy], os.path.join(home, "daemon"), os.path.join(home, "data"))
        if cluster.options.topology == "multi_primary":
            clone.mode = "sync"  # for S3 clients, which cannot ask for that
        clone.write_config()
        with daemon.lock, daemon.stopped():
            subprocess.run(["cp", "-aT", store.path, copy.path], check=True)
            subprocess.run(["cp", "-aT", daemon.data_dir, clone.data_dir], check=True)
        clone.launch()
        cluster.log(f"{daemon} has a clone for {seconds:.1f} s")
        try:
            write_at(clone, round_.client(round_.load, f"{chance.random()}"), seconds)
        finally:
            clone.kill()
        cluster.log("the clone was killed")


def write_at(clone, client, seconds):
    """What it acknowledges, all regions must have."""
    client.clone = clone
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(ConnectionRefusedError):  # it is starting
            client.put(client.chance.choice(COLD))
        time.sleep(0.05)


# Of operators.

def order(daemon, path, body=None):
    try:
        status, _, answer = daemon.ask("POST", f"{GROUP}/{path}", body)
    except (OSError, http.client.HTTPException) as error:
        status, answer = "no answer", repr(error).encode()
    daemon.cluster.log(f"{path} {body or ''}: {status} {answer[:200].decode().strip()}")
    return status


def resume(daemon, name):
    """As an operator would: again, where the daemon is just starting."""
    for _ in range(20):
        if order(daemon, f"targets/{name}/resume") == 204:
            return
        time.sleep(0.5)


@fault(with_primary)
def switchover(round_, _seconds, chance):
    status = round_.cluster.status()
    if status:
        to = chance.choice(status["targets"])["name"]
        order(round_.cluster.daemon_of(to), "switchover", {"dry_run": False, "to": to})


@fault(with_primary)
def failback(round_, _seconds, chance):
    order(choose_daemon(round_, chance), "failback", {"dry_run": False})


@fault(with_primary)
def pause(round_, seconds, chance):
    status = round_.cluster.status()
    if status:
        name = chance.choice(status["targets"])["name"]
        daemon = round_.cluster.daemon_of(name)
        round_.paused.add(name)  # resumed at the end in any case
        order(daemon, f"targets/{name}/pause")
        time.sleep(seconds)
        resume(daemon, name)


@fault(may_part)
def part(round_, seconds, chance):
    """A store takes writes, and exchanges nothing with the others, until it may again or a restart."""
    cluster, name = round_.cluster, chance.choice(NAMES)
    daemon = cluster.daemon_of(name)
    if name in round_.paused:
        return
    round_.paused.add(name)
    with daemon.lock:
        order(daemon, f"targets/{name}/pause")
        begin = cluster.now()
    time.sleep(seconds)
    ends = [cluster.now(), *(end for end in daemon.ended if end > begin)]
    round_.pauses.append((name, begin, min(ends)))
    resume(daemon, name)


def restorable(options):
    """Kinds of stores. A directory loses the ETags that S3 clients check (docs/known-limits.md)."""
    return ("s3",) if options.gateway else ("file", "s3")


@fault(lambda options: without_primary(options) and any(kind in restorable(options) for kind in KINDS[options.stores]))
def restored(round_, seconds, chance):
    """A store becomes an old copy that lacks godwit's metadata, as tar, rsync and `aws s3 sync` make it."""
    cluster = round_.cluster
    name = choose_store(cluster, chance, "store", restorable(cluster.options))
    daemon, store = cluster.daemon_of(name), cluster.stores[name]
    with round_.take_store(name) as taken:
        if not taken:
            cluster.log("restored: left out, another store is away")
            return
        round_.replaced.add(name)
        store.copy()
        store.strip_copy()
        cluster.log(f"{name}: copied without metadata")
        time.sleep(seconds)
        with daemon.lock:
            with round_.at_rest():
                wait_for_marker(store)
                daemon.kill()
                store.set_back()
            cluster.log(f"{daemon} was killed, {name} restored from that copy")
            restart(daemon)


def wait_for_marker(store):
    """A copy that has the last marker looks like the store itself (docs/known-limits.md). There is no
    new one where nothing has changed since."""
    deadline = time.monotonic() + 10
    while time.monotonic() < deadline and not store.has_new_marker():
        time.sleep(0.1)


# Of directories.

@store_fault(("file",), replaces=True)
@contextlib.contextmanager
def gone(store):
    """Nothing is there."""
    store.take_away()
    yield
    store.bring_back()


@store_fault(("file",), sides=("target", "primary", "boot"), replaces=True)
@contextlib.contextmanager
def unmounted(store):
    """An empty directory is there, as beneath a disk that is not mounted."""
    store.replace(os.mkdir)
    yield
    store.bring_back()


@store_fault(("file",))
@contextlib.contextmanager
def broken(store):
    """A file is there: every call fails."""
    store.replace(lambda path: open(path, "x", encoding="utf-8").close())
    yield
    store.bring_back()


@store_fault(("file",), fits=lambda _options: os.geteuid() != 0, replaces=True)
@contextlib.contextmanager
def denied(store):
    """It may not be entered."""
    os.chmod(store.path, 0)
    yield
    os.chmod(store.path, 0o755)


@store_fault(("file",), sides=("target", "boot"), replaces=True, also=("s3",))
@contextlib.contextmanager
def emptied(store):
    with store.at_rest():
        store.empty()
    yield


@store_fault(("file",), sides=("target",), replaces=True, also=("s3",))
@contextlib.contextmanager
def set_back(store):
    """A copy takes its place that was made when the fault began."""
    store.copy()
    yield
    with store.at_rest():
        wait_for_marker(store)
        store.set_back()


@store_fault(("file", "rocksdb"), fits=with_small_disks)
@contextlib.contextmanager
def full(store):
    with filled(store.volume):
        yield


@contextlib.contextmanager
def filled(volume):
    """Only a disk of our own: see Cluster.make_volume."""
    if shutil.disk_usage(volume).total > SMALL_DISK:
        raise RuntimeError(f"{volume} is no small disk")
    path = os.path.join(volume, "ballast")
    with open(path, "wb", buffering=0) as ballast:
        with contextlib.suppress(OSError):
            for _ in range(SMALL_DISK // 65536 + 1):
                ballast.write(bytes(65536))
    yield
    os.unlink(path)


# Of S3 services.

def service_fault(name):
    @contextlib.contextmanager
    def hurt(store):
        store.service.fault = name
        yield
        store.service.fault = None
    hurt.__name__ = f"s3_{name}"
    store_fault(("s3",))(hurt)


for each in ("hang", "lost", "late", "error", "slow"):  # s3_service.py says what they do
    service_fault(each)


@fault(lambda options: "s3" in KINDS[options.stores])
def large_object(round_, seconds, chance):
    """It is written while the ways to all buckets are slow."""
    cluster, client = round_.cluster, round_.client(round_.load, f"{chance.random()}")
    services = [store.service for store in cluster.stores.values() if store.kind == "s3"]
    for service in services:
        service.fault = service.fault or "slow"
    with contextlib.suppress(ConnectionRefusedError):  # the daemon may be away
        name = f"large-{chance.random()}"
        client.change(COLD[0], "PUT", name, make_body(name, LARGE), if_absent=False)
        cluster.log(f"a large object is written; slow for {seconds:.1f} s")
        time.sleep(seconds)
    for service in services:
        service.fault = None if service.fault == "slow" else service.fault
