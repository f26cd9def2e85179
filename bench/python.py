#!/usr/bin/env python3
"""Measures the overhead of the Python package over the C++ library.

Usage: python.py CALLS_BENCH DIR, where DIR is an empty directory.
"""
import asyncio
import os
import resource
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

from godwit import _native
from godwit._engine import answered

CALLS = 500  # calls per round
CALL_ROUNDS = 100
AT_ONCE = 5_000
GIB = 1 << 30


def open_store(home):
    store = _native.ReplicatedStore({
        "name": "bench", "data_dir": f"{home}/data",
        "primary": {"name": "primary", "url": f"file://{home}/p", "region": "r"},
        "targets": [{"name": "t", "url": "memory:t", "region": "r"}],
    })
    store.pause("t")
    store.put("k", b"body")
    return store


def timed(work):
    begin = time.perf_counter()
    work()
    return time.perf_counter() - begin


def report(what, value, unit, limit, met):
    print(f"{what:<58} {value:>9.2f} {unit:<5} target: {limit:<10} {'yes' if met else 'NO'}")


async def awaitables(store):
    """Returns the CPU seconds per bare event loop wake-up and per concurrent awaitable."""
    loop = asyncio.get_running_loop()

    async def bare():
        futures = [loop.create_future() for _ in range(AT_ONCE)]

        def wake():
            for future in futures:
                loop.call_soon_threadsafe(future.set_result, None)

        threading.Thread(target=wake).start()
        await asyncio.gather(*futures)

    async def calls():
        await asyncio.gather(*(answered(lambda done: store.get_async("k", done)) for _ in range(AT_ONCE)))

    times = []
    for work in (bare, calls):
        await work()
        begin = time.process_time()
        for _ in range(5):
            await work()
        times.append((time.process_time() - begin) / (5 * AT_ONCE))
    return times


def main():
    calls_bench, home = sys.argv[1], Path(sys.argv[2])
    body = home / "body"
    with open(body, "wb") as file:
        for _ in range(GIB >> 20):
            file.write(os.urandom(1 << 20))
    (home / "cc").mkdir()
    said = subprocess.run([calls_bench, home / "cc", body], capture_output=True, text=True, check=True)
    cc_call, cc_callback, cc_put, cc_get = map(float, said.stdout.split())
    shutil.rmtree(home / "cc")  # frees memory if DIR is a tmpfs
    store = open_store(home)

    # Use the fastest round, because background load delayed the other rounds.
    rounds = [timed(lambda: [store.head("k") for _ in range(CALLS)]) for _ in range(CALL_ROUNDS)]
    call = min(rounds) / CALLS * 1e6
    report(f"blocking head, overhead over C++ ({cc_call:.1f} us)", call - cc_call, "us", "5 us", call - cc_call <= 5)
    # Measure before the large transfer, whose freed memory would be reused and hide any growth.
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    bare, ours = asyncio.run(awaitables(store))
    grown = (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before) / 1024
    # CPU time that Python adds, as a multiple of one event loop wake-up.
    added = (ours - cc_callback / 1e6) / bare
    report(f"awaitable overhead, relative to a bare wake-up ({bare * 1e6:.1f} us)", added, "x", "1.2 x", added <= 1.2)
    report(f"memory of {AT_ONCE} concurrent awaitables", grown, "MiB", "64 MiB", grown <= 64)
    put = GIB / 1e6 / timed(lambda: store.upload(str(body), "large"))
    report(f"1 GiB put from a file, relative to C++ ({cc_put:.0f} MB/s)", put / cc_put, "x", "0.8 x", put / cc_put >= 0.8)
    get = GIB / 1e6 / timed(lambda: store.download("large", str(home / "back")))
    report(f"1 GiB read to a file, relative to C++ ({cc_get:.0f} MB/s)", get / cc_get, "x", "0.8 x", get / cc_get >= 0.8)
    store.close()


if __name__ == "__main__":
    main()
