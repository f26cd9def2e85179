"""Every name in a directory store is replicated or counted."""
import os

import pytest

from support.wait import eventually

WATCHED = 'detect_changes = "inotify"\nmax_deletes_per_hour = 1000\n'
LATIN_1 = os.fsdecode(b"M\xfcller")


def write_files(root, *names):
    """Writes files that contain their own names."""
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(os.fsencode(name))


def has_files(root, *names):
    return all((root / name).exists() and (root / name).read_bytes() == os.fsencode(name)
               for name in names)


@pytest.mark.quick
def test_a_latin_1_name_is_scanned_watched_and_deleted(daemon):
    share, copy = daemon.home / "a", daemon.home / "b"
    old, new = f"{LATIN_1}/1.pdf", f"{LATIN_1}/{LATIN_1}"
    write_files(share, old)
    daemon.configure(group=WATCHED).start()
    eventually(lambda: has_files(copy, old))
    write_files(share, new)
    eventually(lambda: has_files(copy, new))
    daemon.verify("--level", "content")
    for name in (old, new):
        (share / name).unlink()
    eventually(lambda: not (copy / LATIN_1).exists())


def test_similar_names_survive_a_round_trip_through_another_kind_of_store(godwit, tmp_path):
    names = [LATIN_1, "Müller", "M\ueffcller", "M%FCller", os.fsdecode(b"\xfc" * 255)]
    write_files(tmp_path / "share", *names)
    godwit("sync", "share", f"rocksdb://{tmp_path}/db")
    godwit("sync", f"rocksdb://{tmp_path}/db", "restored")
    assert has_files(tmp_path / "restored", *names)


def test_keys_with_stand_ins_collide_with_no_other_key(gateway):
    gateway.start()
    keys = sorted(["Müller", "M\ueffcller", "M\uefc3\uefbcller", "M\uefee\uefbf\uefbcller"])
    for key in keys:
        gateway.put(key, key.encode())
    assert [gateway.get(key).decode() for key in keys] == keys
    assert {LATIN_1, "Müller", "M\ueffcller", ".godwit"} == set(os.listdir(gateway.home / "dir2"))
    gateway.daemon.verify("--level", "content")
