"""Counts the instructions and the allocations of small requests with Callgrind.

The counts cover all threads of a daemon with one directory, including its installs and periodic work,
but not the kernel. The load is that of `scripts/bench servers`: objects of 4 KiB, unsigned payloads,
and concurrent clients. The row cache has the rows of all keys.
"""
import contextlib
import dataclasses
import pathlib
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from support.daemon import Daemon
from support.gateway import Gateway, noise
from support.wait import eventually

BODY = noise(4096)
FOLDERS = 32
ALLOCATORS = re.compile(r"cfn=(operator new|(tc_)?(malloc|calloc|realloc|memalign|posix_memalign)\b|tc_new)")


@dataclasses.dataclass
class Work:
    instructions: int
    allocations: int


def work_in(profile, requests):
    """Returns the work per request in the text of a Callgrind profile."""
    allocations, is_allocator, is_in_allocator = 0, False, False
    for line in profile.splitlines():
        if line.startswith("fn="):
            is_in_allocator = bool(ALLOCATORS.match(f"c{line}"))
        elif line.startswith("cfn="):
            is_allocator = bool(ALLOCATORS.match(line))
        elif line.startswith("calls=") and is_allocator and not is_in_allocator:
            allocations += int(line.removeprefix("calls=").split()[0])
    instructions = int(re.search(r"(?m)^totals: (\d+)", profile)[1])
    return Work(instructions // requests, allocations // requests)


def take_profile(daemon):
    """Returns the profile since the last call."""
    subprocess.run(["callgrind_control", "--dump", str(daemon.process.pid)], check=True, capture_output=True)
    (dump,) = daemon.home.glob("profile.*")
    profile = dump.read_text()
    dump.unlink()
    return profile


def send_all(gateway, method, keys, clients):
    def send(share):
        with contextlib.closing(gateway.connect()) as connection:
            for path, headers in share:
                connection.request(method, path, BODY if method == "PUT" else None, headers)
                response = connection.getresponse()
                content = response.read()
                assert response.status < 300, (method, path, content)

    requests = [(f"/bucket/{key}", gateway.sign(method, f"/bucket/{key}")) for key in keys]
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(send, [requests[first::clients] for first in range(clients)]))
    exists = method != "DELETE"
    eventually(lambda: all((gateway.home / "dir/bucket" / key).exists() == exists for key in keys))


def profile_requests(program, home, requests=800, clients=16):
    """Yields the method and the profile of `requests` PUTs, HEADs, GETs and DELETEs, in that order."""
    stripped = pathlib.Path(home) / "godwit"
    # Valgrind 3.19 cannot read the debug information of newer compilers.
    subprocess.run(["strip", "--strip-debug", "-o", stripped, program], check=True)
    keys = [f"d{number % FOLDERS:03}/k{number:07}" for number in range(FOLDERS + requests)]
    with Daemon(stripped, home) as daemon:
        gateway = Gateway(daemon)
        gateway.stores = {"dir": gateway.stores["dir"]}
        gateway.configure(group="", s3='new_buckets_in = "g"\n')
        daemon.start(under=("valgrind", "--tool=callgrind", "--callgrind-out-file=profile",
                            "--compress-strings=no"))
        assert gateway.send_signed("PUT", "/bucket")[0] == 200
        for method in "PUT", "HEAD", "GET", "DELETE":
            send_all(gateway, method, keys[:FOLDERS], clients)  # opens the files and fills the caches
            take_profile(daemon)
            send_all(gateway, method, keys[FOLDERS:], clients)
            yield method, take_profile(daemon)
