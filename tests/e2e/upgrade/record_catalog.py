"""Records the files of a small group, for test_upgrade.py. Run it before changing the catalog format:

    PYTHONPATH=tests python3 tests/e2e/upgrade/record_catalog.py BINARY catalog-FORMAT.tar.xz

The stores are RocksDB databases, because a directory store depends on inodes and extended
attributes. The target is paused and lags, which only the catalogs record.
"""
import pathlib
import subprocess
import sys
import tempfile

from support.daemon import GROUP, Daemon


def record(binary, archive, home):
    with Daemon(binary, home) as daemon:
        daemon.configure(stores={name: f"rocksdb://{home / name}" for name in "ab"}).start()
        for key in ("photos/kept", "photos/changed", "photos/deleted", "notes/kept"):
            daemon.put(key, b"old")
        daemon.wait_settled()
        assert daemon.request("POST", f"{GROUP}/targets/b/pause")[0] // 100 == 2
        daemon.put("photos/changed", b"newer")
        assert daemon.request("DELETE", f"{GROUP}/objects/photos/deleted")[0] == 200
        assert daemon.stop() == 0
    subprocess.run(["tar", "-C", home, "--exclude=LOG*", "--exclude=OPTIONS-*", "--owner=0",
                    "--group=0", "-cJf", archive, "a", "b", "data"], check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        record(*sys.argv[1:], pathlib.Path(folder))
