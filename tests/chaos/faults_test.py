#!/usr/bin/env python3
"""Which faults can happen where."""
import unittest
from types import SimpleNamespace
from unittest import mock

from cluster import KINDS, SMALL_DISK
from faults import FAULTS, filled


def possible(**options):
    options = SimpleNamespace(**{"small_disks": False, "nodes": False, "gateway": False, "stores": "each",
                                 "topology": "multi_primary", **options})
    return {name for name, fault in FAULTS.items() if fault.fits(options)}


class Faults(unittest.TestCase):
    def test_only_small_disks_are_filled(self):
        for topology in ("primary_replica", "multi_primary", "leaderless"):
            for stores in KINDS:
                full = {name for name in possible(topology=topology, stores=stores) if name.endswith("_full")}
                self.assertEqual(full, set())
        self.assertIn("store_full", possible(small_disks=True))
        large = SimpleNamespace(total=SMALL_DISK + 1)
        with mock.patch("shutil.disk_usage", return_value=large), self.assertRaises(RuntimeError):
            with filled("/nowhere"):  # where nothing could be written in any case
                pass

    def test_a_group_without_a_primary_has_no_faults_of_one(self):
        strange = {"switchover", "failback", "pause"}
        found = {name for name in possible() if name.startswith(("primary_", "target_")) or name in strange}
        self.assertEqual(found, set())
        self.assertIn("store_s3_late", possible())
        self.assertNotIn("store_s3_late", possible(stores="file"))

    def test_only_a_machine_with_a_store_of_its_own_is_cloned(self):
        self.assertNotIn("cloned", possible())
        self.assertIn("cloned", possible(nodes=True))
        self.assertNotIn("cloned", possible(nodes=True, stores="s3"))


if __name__ == "__main__":
    unittest.main()
