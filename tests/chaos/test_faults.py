"""Tests of which faults apply to which command-line options."""
import shutil
from types import SimpleNamespace

import pytest

from chaos.cluster import KINDS, SMALL_DISK
from chaos.faults import FAULTS, filled
from chaos.runner import ROUND_CLASSES, SUITE, suite_options


def applicable(**options):
    defaults = {"small_disks": False, "nodes": False, "gateway": False, "stores": "each",
                "topology": "multi_primary", "guarantees": False, "sick_disks": False, "witness": False,
                "databases": False}
    options = SimpleNamespace(**{**defaults, **options})
    return {name for name, fault in FAULTS.items() if fault.applies(options)}


def test_full_disk_faults_require_small_disks():
    for topology in ROUND_CLASSES:
        for stores in KINDS:
            names = applicable(topology=topology, stores=stores)
            assert not [name for name in names if name.endswith("_full")]
    assert "store_full" in applicable(small_disks=True)


def test_large_disk_is_never_filled(monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=SMALL_DISK + 1))
    with pytest.raises(RuntimeError), filled("/nonexistent"):
        pass


def test_group_without_a_primary_has_no_primary_faults():
    names = applicable()
    assert not [name for name in names if name.startswith(("primary_", "target_"))]
    assert not names & {"switchover", "failback", "pause"}
    assert "store_s3_late" in names
    assert "store_s3_late" not in applicable(stores="file")


def test_cloning_requires_a_node_with_a_local_store():
    assert "cloned" not in applicable()
    assert "cloned" in applicable(nodes=True)
    assert "cloned" not in applicable(nodes=True, stores="s3")


def test_regression_plans_name_only_applicable_faults():
    for plan in SUITE:
        options = suite_options(["godwit"], plan)
        assert all(FAULTS[name].applies(options) for _, name, _ in options.plan), plan
