"""Runs each regression plan of `python3 tests/chaos GODWIT --suite` as one test."""
import re

import pytest

from chaos.runner import SUITE, run, suite_options
from support import etcd


def plan_id(plan):
    """Returns a test ID such as "multi_primary-nodes-cloned-kill"."""
    words = re.findall(r"[a-z]\w+", plan)
    return "-".join(word for word in words if word not in ("plan", "topology", "stores"))


@pytest.mark.chaos
@pytest.mark.parametrize("plan", SUITE, ids=plan_id)
def test_plan(plan, build, tmp_path):
    options = suite_options([str(build / "godwit"), "--dir", str(tmp_path)], plan)
    if options.nodes and options.topology == "primary_replica":
        try:
            etcd.program()
        except etcd.EtcdUnavailable as error:
            pytest.skip(str(error))
    assert run(options) == 0, "the captured output lists the violations"
