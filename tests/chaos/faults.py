"""The faults that a plan can name. To add a fault, add a function to this file.

`@fault(applies)` registers a fault of the daemon or the group. The function takes (round, seconds,
rng), where `round` is a rounds.Round, and returns when the fault has ended.

`@store_fault(kinds, sides)` registers a fault of a store. The function is a context manager that
takes the store, and the fault lasts for the `with` block. Each side yields one named fault:
target_NAME and primary_NAME occur under load, and boot_NAME kills the daemon and restarts it with a
faulty target. A group without a primary has store_NAME and boot_NAME.

`applies(options)` returns true if the fault is possible with these command-line options. A store
fault also requires stores of the given `kinds`.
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

from chaos.cluster import KINDS, NAMES, SMALL_DISK, Clock, Daemon, gateway_mode
from chaos.load import COLD, make_body
from chaos.stores import BucketStore, DirectoryStore
from support.daemon import GROUP
from support.sick_disk import SickDisk
from support.wait import eventually

LARGE = 40_000_000  # Bytes. Large enough for a multipart upload.


@dataclass(frozen=True)
class Fault:
    run: Callable
    applies: Callable  # Returns True if the fault is possible with the given command-line options.


FAULTS = {}


def always(_options):
    return True


def with_primary(options):
    return options.topology == "primary_replica"


def without_primary(options):
    return not with_primary(options)


def may_partition(options):
    """Returns True if a store may be partitioned: no primary, and no write waits for all stores."""
    return without_primary(options) and not (options.gateway and gateway_mode(options) == "sync")


def with_coordinator(options):
    return with_primary(options) and options.nodes


def with_small_disks(options):
    return options.small_disks


def with_sick_disks(options):
    return options.sick_disks


def with_databases(options):
    return options.databases


def fault(applies=always):
    def register(function):
        FAULTS[function.__name__] = Fault(function, applies)
        return function
    return register


def store_fault(kinds, sides=("target", "primary"), applies=always, replaces=False, also=()):
    """Registers a fault of a store.

    `replaces` means that the store's contents are temporarily different or unreadable. `also` lists
    kinds of stores to which the fault applies only in a group without a primary.
    """
    def register(inject):
        for side in ("store", *sides):
            def run(round_, seconds, rng, side=side):
                inject_store_fault(round_, seconds, rng, side, inject, replaces, kinds + also)

            def applies_to_side(options, side=side):
                present = {*KINDS[options.stores]}
                if with_primary(options):
                    return applies(options) and side != "store" and present <= {*kinds}
                return (applies(options) and side in ("store", "boot")
                        and bool(present & {*kinds, *also}))
            FAULTS[f"{side}_{inject.__name__}"] = Fault(run, applies_to_side)
        return inject
    return register


def choose_store(cluster, rng, side, kinds):
    if side == "store" or without_primary(cluster.options):
        return rng.choice([store.name for store in cluster.stores.values() if store.kind in kinds])
    cluster.status()  # Updates cluster.primary.
    targets = [name for name in cluster.stores if name != cluster.primary]
    return cluster.primary if side == "primary" else rng.choice(targets)


def inject_store_fault(round_, seconds, rng, side, inject, replaces, kinds):
    cluster = round_.cluster
    name = choose_store(cluster, rng, side, kinds)
    with round_.claim_store(name) as claimed:
        if not claimed:
            cluster.log(f"{inject.__name__}: skipped, because a store is already faulty")
            return
        if side == "primary":
            round_.lost.add("primary")
        if replaces:
            round_.replaced.add(name)
        cluster.log(f"{side} {name}: {inject.__name__} for {seconds:.1f} s")
        if side == "boot":
            boot(round_, cluster.daemon_of(name), inject(cluster.stores[name]), seconds)
        else:
            with inject(cluster.stores[name]):
                time.sleep(seconds)
        round_.last_replaced = cluster.now()
        cluster.log(f"{side} {name}: the fault has ended")


def boot(round_, daemon, inject, seconds):
    """Kills the daemon and restarts it while a store is faulty."""
    with daemon.lock:
        with contextlib.ExitStack() as stack:
            with round_.quiesce():
                daemon.kill()
                stack.enter_context(inject)
            if len(daemon.names) > 1:
                restart(daemon)
            else:
                daemon.launch()  # Do not wait: its only store is faulty, so it may never be ready.
            time.sleep(seconds)
        restart(daemon)


def restart(daemon):
    """Starts the daemon and waits until it is ready."""
    if daemon.start():
        daemon.cluster.log(f"{daemon} is ready")
    else:
        daemon.cluster.violation(f"{daemon} did not restart")


def choose_daemon(round_, rng):
    cluster = round_.cluster
    if cluster.coordinator and rng.random() < 0.6:
        return cluster.daemon_of(cluster.primary)
    return rng.choice(cluster.daemons)


# Faults of the daemon.

@fault()
def kill(round_, seconds, rng):
    """Kills the daemon with SIGKILL and restarts it."""
    daemon = choose_daemon(round_, rng)
    with daemon.lock:
        daemon.kill()
        round_.cluster.log(f"{daemon} was killed")
        time.sleep(rng.uniform(0, min(seconds, 3)))
        restart(daemon)


@fault(lambda options: options.guarantees)
def down(round_, seconds, rng):
    """Like `kill`, but keeps the daemon down for the whole time, long enough for a failover."""
    daemon = choose_daemon(round_, rng)
    with daemon.lock:
        daemon.kill()
        round_.cluster.log(f"{daemon} was killed, and is down for {seconds:.1f} s")
        time.sleep(seconds)
        restart(daemon)


@fault()
def kill_at_start(round_, _seconds, rng):
    """Kills the daemon, and kills it again three times during startup."""
    daemon = choose_daemon(round_, rng)
    with daemon.lock:
        for _ in range(3):
            daemon.kill()
            round_.cluster.log(f"{daemon} was killed")
            daemon.launch()
            time.sleep(rng.uniform(0, 0.8))
        daemon.kill()
        restart(daemon)


@fault()
def terminate(round_, _seconds, rng):
    """Stops the daemon with SIGTERM and restarts it, as an upgrade does."""
    cluster, daemon = round_.cluster, choose_daemon(round_, rng)
    with daemon.lock:
        code = daemon.terminate()
        cluster.log(f"SIGTERM: {daemon} exited with {code}")
        if code != 0:
            cluster.violation(f"SIGTERM: {daemon} exited with {code}")
        restart(daemon)


@fault()
def stop(round_, seconds, rng):
    """Suspends the daemon with SIGSTOP, as if its machine were asleep."""
    cluster, daemon = round_.cluster, choose_daemon(round_, rng)
    with daemon.lock:
        cluster.log(f"{daemon} is stopped for {seconds:.1f} s")
        with daemon.node.frozen():
            time.sleep(seconds)
        cluster.log(f"{daemon} continues")


@fault(lambda _options: Clock.is_installed())
def clock(round_, seconds, rng):
    """Steps the daemon's wall clock, and later steps it back."""
    cluster, daemon = round_.cluster, choose_daemon(round_, rng)
    step = rng.choice([-3700, -60, -5, 5, 45, 3700])
    cluster.log(f"the clock of {daemon}: {step:+d} s for {seconds:.1f} s")
    begin = cluster.now()
    daemon.clock.step(step)
    time.sleep(seconds)
    daemon.clock.step(0)
    cluster.versions.clock_steps.append((begin, cluster.now(), step))
    cluster.log(f"the clock of {daemon}: correct again")


@fault()
def data_restored(round_, seconds, rng):
    """Kills the daemon and rolls its data_dir back to an older snapshot."""
    cluster, daemon = round_.cluster, choose_daemon(round_, rng)
    data = daemon.data_dir
    with daemon.lock:
        with daemon.node.frozen():
            subprocess.run(["cp", "-a", data, data + ".snapshot"], check=True)
        cluster.log(f"{daemon}: snapshot of data_dir taken")
        time.sleep(seconds)
        cluster.status()  # Updates cluster.primary.
        if rng.random() < 0.5:
            with round_.quiesce():
                daemon.kill()
        else:
            round_.restored = cluster.now()
            daemon.kill()
        round_.rolled_back = cluster.now()
        shutil.rmtree(data)
        os.rename(data + ".snapshot", data)
        cluster.log(f"{daemon} was killed, data_dir rolled back")
        if not daemon.start(timeout=8):  # The daemon may reject an outdated data_dir.
            cluster.log("the data_dir was rejected; restarting with an empty data_dir")
            round_.restored = cluster.now()
            if daemon.node.is_running():
                daemon.kill()
            shutil.rmtree(data)
            daemon.write_config()
            restart(daemon)


@fault(with_coordinator)
def cut_off(round_, seconds, rng):
    """Disconnects a daemon from the other daemons, from the coordinator or from both."""
    daemon = choose_daemon(round_, rng)
    both = {"nodes", "coordinator"}
    peers = rng.choice([both, both, {"nodes"}, {"coordinator"}])
    round_.cluster.disconnect(daemon, peers)
    round_.cluster.log(f"{daemon} is cut off from {sorted(peers)} for {seconds:.1f} s")
    time.sleep(seconds)
    round_.cluster.disconnect(daemon, set())


@fault(lambda options: options.witness)
def link_cut(round_, seconds, _rng):
    """Disconnects the two sites from each other, but not from the witness."""
    cluster = round_.cluster
    cluster.disconnect(cluster.daemons[0], {"nodes"})
    cluster.log(f"the link is cut for {seconds:.1f} s")
    time.sleep(seconds)
    cluster.disconnect(cluster.daemons[0], set())


@fault(lambda options: options.guarantees and with_coordinator(options))
def strand(round_, seconds, rng):
    """Cuts off the primary's daemon, so that its next writes reach no other store. Often kills the
    daemon afterwards, so that its clients continue in another region before the daemon returns.
    """
    cluster = round_.cluster
    daemon = cluster.daemon_of(cluster.primary)
    with daemon.lock:
        cluster.disconnect(daemon, {"nodes", "coordinator"})
        cluster.log(f"{daemon} is cut off for {seconds:.1f} s")
        delay = min(seconds, rng.choice([1, 4, seconds]))
        time.sleep(delay)
        if delay < seconds:
            daemon.kill()
            cluster.log(f"{daemon} was killed")
            time.sleep(seconds - delay)
        cluster.disconnect(daemon, set())
        if delay < seconds:
            restart(daemon)


@fault(with_coordinator)
def one_way(round_, seconds, rng):
    """Silently stops the connections from other daemons to a daemon, or those that it opens."""
    cluster, daemon = round_.cluster, choose_daemon(round_, rng)
    direction = rng.choice(["from", "to"])
    relays = [relay for (source, other), relay in list(cluster.relays.items())
              if other and daemon is (source if direction == "from" else other)]
    cluster.log(f"connections {direction} {daemon} hang for {seconds:.1f} s")
    for relay in relays:
        relay.hang()
    time.sleep(seconds)
    for relay in relays:
        relay.resume()


@fault(with_coordinator)
def coordinator_killed(round_, seconds, _rng):
    cluster = round_.cluster
    with cluster.coordinator.lock:
        cluster.coordinator.kill()
        cluster.log(f"the coordinator is down for {seconds:.1f} s")
        time.sleep(seconds)
        cluster.coordinator.start()


@fault(with_coordinator)
def machine_restored(round_, seconds, rng):
    """Rolls a machine back to a snapshot of its store and its data_dir."""
    cluster, daemon = round_.cluster, choose_daemon(round_, rng)
    store, data = daemon.stores[0], daemon.data_dir
    with round_.claim_store(store.name) as claimed:
        if not claimed:
            cluster.log("machine_restored: skipped, because a store is already faulty")
            return
        round_.replaced.add(store.name)
        with daemon.lock:
            with daemon.node.frozen():
                store.back_up()
                subprocess.run(["cp", "-a", data, data + ".snapshot"], check=True)
            time.sleep(seconds)
            with round_.quiesce():
                daemon.kill()
            round_.rolled_back = cluster.now()
            store.restore_backup()
            shutil.rmtree(data)
            os.rename(data + ".snapshot", data)
            cluster.log(f"{daemon} was killed, its machine rolled back by {seconds:.1f} s")
            restart(daemon)


@fault(with_small_disks)
def data_full(round_, seconds, _rng):
    """Fills the disk that holds the data_dir."""
    cluster = round_.cluster
    cluster.log(f"data_dir: full for {seconds:.1f} s")
    with filled(cluster.volumes["data"]):
        time.sleep(seconds)
    cluster.log("data_dir: has free space again")


@fault(lambda options: options.nodes and options.stores != "s3")
def cloned(round_, seconds, rng):
    """Copies a running machine, and runs the copy at the same time as the original."""
    cluster = round_.cluster
    name = choose_store(cluster, rng, "store", ("file", "rocksdb"))
    daemon, store = cluster.daemon_of(name), cluster.stores[name]
    with round_.claim_store(name) as claimed:
        if not claimed:
            cluster.log("cloned: skipped, because a store is already faulty")
            return
        home = tempfile.mkdtemp(prefix=f"clone-{name}.", dir=cluster.home)
        copy = DirectoryStore(store.kind, name, home)
        clone = Daemon(cluster, [copy], os.path.join(home, "daemon"), os.path.join(home, "data"))
        if cluster.options.topology == "multi_primary":
            # The clone will be killed, so use mode `sync`, in which writes wait for all stores.
            # An S3 request cannot select a mode, so make `sync` the clone's configured default.
            clone.mode = "sync"
        clone.write_config()
        with daemon.lock, daemon.node.frozen():
            subprocess.run(["cp", "-aT", store.path, copy.path], check=True)
            subprocess.run(["cp", "-aT", daemon.data_dir, clone.data_dir], check=True)
        clone.launch()
        cluster.log(f"{daemon} has a clone for {seconds:.1f} s")
        try:
            write_at(clone, round_.client(round_.load, f"{rng.random()}"), seconds)
        finally:
            clone.kill()
        cluster.log("the clone was killed")


def write_at(clone, client, seconds):
    """Writes through the clone. Every write that the clone acknowledges must reach all regions."""
    client.clone = clone
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(ConnectionRefusedError):  # The clone is still starting.
            client.put(client.rng.choice(COLD))
        time.sleep(0.05)


# Operator commands.

def send_command(daemon, path, body=None):
    try:
        status, _, response = daemon.request("POST", f"{GROUP}/{path}", body)
    except (OSError, http.client.HTTPException) as error:
        status, response = "no response", repr(error).encode()
    daemon.cluster.log(f"{path} {body or ''}: {status} {response[:200].decode().strip()}")
    return status


def resume(daemon, name):
    """Resumes a target. Retries, as an operator would, because the daemon may be restarting."""
    with contextlib.suppress(AssertionError):  # Round.run resumes the target again at the end.
        eventually(lambda: send_command(daemon, f"targets/{name}/resume") == 204,
                   timeout=10, interval=0.5)


@fault(with_primary)
def switchover(round_, _seconds, rng):
    status = round_.cluster.status()
    if status:
        to = rng.choice(status["targets"])["name"]
        send_command(round_.cluster.daemon_of(to), "switchover", {"dry_run": False, "to": to})


@fault(with_primary)
def failback(round_, _seconds, rng):
    send_command(choose_daemon(round_, rng), "failback", {"dry_run": False})


@fault(with_primary)
def pause(round_, seconds, rng):
    status = round_.cluster.status()
    if status:
        name = rng.choice(status["targets"])["name"]
        daemon = round_.cluster.daemon_of(name)
        round_.paused.add(name)
        send_command(daemon, f"targets/{name}/pause")
        time.sleep(seconds)
        resume(daemon, name)


@fault(may_partition)
def part(round_, seconds, rng):
    """Partitions a store: it accepts writes but does not replicate until resumed or restarted."""
    cluster, name = round_.cluster, rng.choice(NAMES)
    daemon = cluster.daemon_of(name)
    if name in round_.paused:
        return
    round_.paused.add(name)
    with daemon.lock:
        send_command(daemon, f"targets/{name}/pause")
        begin = cluster.now()
    time.sleep(seconds)
    ends = [cluster.now(), *(end for end in daemon.stop_times if end > begin)]
    round_.pauses.append((name, begin, min(ends)))
    resume(daemon, name)


def restorable(options):
    """Returns the kinds of stores to which the fault `restored` applies.

    A directory would lose the ETags that S3 clients check (docs/reference/limits.md).
    """
    return ("s3",) if options.gateway else ("file", "s3")


@fault(lambda options: without_primary(options)
       and any(kind in restorable(options) for kind in KINDS[options.stores]))
def restored(round_, seconds, rng):
    """Restores a store from a backup without godwit's metadata, as tar or `aws s3 sync` makes."""
    cluster = round_.cluster
    name = choose_store(cluster, rng, "store", restorable(cluster.options))
    daemon, store = cluster.daemon_of(name), cluster.stores[name]
    with round_.claim_store(name) as claimed:
        if not claimed:
            cluster.log("restored: skipped, because a store is already faulty")
            return
        round_.replaced.add(name)
        store.back_up()
        store.strip_backup()
        cluster.log(f"{name}: copied without metadata")
        time.sleep(seconds)
        with daemon.lock:
            with round_.quiesce():
                daemon.kill()
                store.restore_backup()
            cluster.log(f"{daemon} was killed, {name} restored from that copy")
            restart(daemon)


# Faults of directories.

@store_fault(("file",), replaces=True)
@contextlib.contextmanager
def gone(store):
    """Removes the store's directory."""
    store.move_aside()
    yield
    store.move_back()


@store_fault(("file",), sides=("target", "primary", "boot"), replaces=True)
@contextlib.contextmanager
def unmounted(store):
    """Replaces the store with an empty directory, like the mount point of an unmounted disk."""
    store.replace(os.mkdir)
    yield
    store.move_back()


@store_fault(("file",))
@contextlib.contextmanager
def broken(store):
    """Replaces the store with a regular file, so that every call fails."""
    store.replace(lambda path: open(path, "x", encoding="utf-8").close())
    yield
    store.move_back()


@store_fault(("file",), applies=lambda _options: os.geteuid() != 0, replaces=True)
@contextlib.contextmanager
def denied(store):
    """Revokes all permissions on the store's directory."""
    os.chmod(store.path, 0)
    yield
    os.chmod(store.path, 0o755)


@store_fault(("file",), sides=("target", "boot"), replaces=True, also=("s3",))
@contextlib.contextmanager
def emptied(store):
    with store.quiesce():
        store.empty()
    yield


@store_fault(("file",), sides=("primary",), applies=lambda options: options.guarantees,
             replaces=True)
@contextlib.contextmanager
def wiped(store):
    """Like `emptied`, but while writes are in flight."""
    store.wipe()
    yield


@store_fault(("file",), sides=("target",), replaces=True, also=("s3",))
@contextlib.contextmanager
def set_back(store):
    """Rolls the store back to a backup made at the start of the fault."""
    store.back_up()
    yield
    with store.quiesce():
        store.restore_backup_in_place()


@store_fault(("file", "rocksdb"), applies=with_small_disks)
@contextlib.contextmanager
def full(store):
    with filled(store.volume):
        yield


@contextlib.contextmanager
def filled(volume):
    """Fills a volume from Cluster.make_volume. Refuses to fill any larger disk."""
    if shutil.disk_usage(volume).total > SMALL_DISK:
        raise RuntimeError(f"{volume} is not a small test disk")
    path = os.path.join(volume, "ballast")
    with open(path, "wb", buffering=0) as ballast:
        with contextlib.suppress(OSError):
            for _ in range(SMALL_DISK // 65536 + 1):
                ballast.write(bytes(65536))
    yield
    os.unlink(path)


def disk_fault(name):
    @contextlib.contextmanager
    def inject(store):
        with store.disk.fault(name, store.path):
            yield
    inject.__name__ = f"disk_{name}"
    store_fault(("file",), applies=with_sick_disks)(inject)


for each in SickDisk.FAULTS:
    disk_fault(each)


@fault(with_sick_disks)
def data_hung(round_, seconds, rng):
    """Makes the syncs of a daemon's data_dir hang."""
    cluster, daemon = round_.cluster, choose_daemon(round_, rng)
    cluster.log(f"the data_dir of {daemon} hangs for {seconds:.1f} s")
    with cluster.disk.fault("hung", daemon.data_dir):
        time.sleep(seconds)


# Faults of the catalogs' databases.

def choose_database(cluster, rng, event):
    name = rng.choice([cluster.primary, *cluster.names])
    cluster.log(f"the database of {name} {event}")
    return cluster.databases[name]["a"]


@fault(with_databases)
def database_down(round_, seconds, rng):
    server = choose_database(round_.cluster, rng, f"is down for {seconds:.1f} s")
    server.stop(signal.SIGQUIT)
    time.sleep(seconds)
    server.start()


@fault(with_databases)
def database_frozen(round_, seconds, rng):
    server = choose_database(round_.cluster, rng, f"is frozen for {seconds:.1f} s")
    server.freeze()
    time.sleep(seconds)
    server.thaw()


# Faults of S3 services.

def service_fault(name):
    @contextlib.contextmanager
    def inject(store):
        store.set_fault(name)
        yield
        store.set_fault(None)
    inject.__name__ = f"s3_{name}"
    store_fault(("s3",))(inject)


for each in BucketStore.FAULTS:
    service_fault(each)


@store_fault(("s3",), applies=lambda options: options.guarantees)
@contextlib.contextmanager
def s3_down(store):
    """Closes the connections to the bucket, and refuses new connections."""
    store.relay.cut()
    yield
    store.relay.heal()


@fault(lambda options: "s3" in KINDS[options.stores])
def large_object(round_, seconds, rng):
    """Writes a multipart object while the connections to all buckets are slow."""
    cluster, client = round_.cluster, round_.client(round_.load, f"{rng.random()}")
    buckets = [store for store in cluster.stores.values() if store.kind == "s3"]
    for bucket in buckets:
        bucket.set_fault(bucket.fault or "slow")
    with contextlib.suppress(ConnectionRefusedError):  # The daemon may be down.
        name = f"large-{rng.random()}"
        client.change(COLD[0], "PUT", name, make_body(name, LARGE), if_absent=False)
        cluster.log(f"a large object is written; slow for {seconds:.1f} s")
        time.sleep(seconds)
    for bucket in buckets:
        if bucket.fault == "slow":
            bucket.set_fault(None)
