"""A few rounds of `python3 tests/chaos guarantees`, and unit tests of that command."""
import collections

import pytest

from chaos import runner
from chaos.faults import FAULTS
from chaos.guarantees import outcome_of
from chaos.guarantees_runner import Scenario, choose_scenario, parse_options, run_round
from support import etcd
from support.linearizability import ANY, Kind, Outcome

# These seeds aim each fault at the primary.
SCENARIOS = {
    "frozen-primary": Scenario(31, daemons=3, mode="sync", plan=[(2, "stop", 7)], round_trip=230),
    "lost-store": Scenario(32, daemons=1, mode="semi_sync", plan=[(2, "primary_unmounted", 7)]),
    "locked-versions": Scenario(31, daemons=3, mode="semi_sync", plan=[(2, "down", 7)],
                                round_trip=70, has_versions=True),
    **{f"protections-{mode}": Scenario(5, daemons=3, mode=mode, plan=[(2, "strand", 7)],
                                       has_protections=True) for mode in ("async", "semi_sync")},
}


@pytest.mark.chaos
@pytest.mark.parametrize("scenario", SCENARIOS.values(), ids=SCENARIOS)
def test_guarantees_hold(scenario, build, tmp_path):
    if scenario.daemons > 1:
        try:
            etcd.program()
        except etcd.EtcdUnavailable as error:
            pytest.skip(str(error))
    report = run_round(scenario, str(build / "godwit"), tmp_path)
    assert report.verdict == "passed", report.text


@pytest.mark.chaos
def test_guarantees_hold_with_a_witness(tool, build, tmp_path):
    tool("minio")
    plan = [(2, "link_cut", 6), (6, "down", 4)]
    report = run_round(Scenario(31, 2, "semi_sync", plan), str(build / "godwit"), tmp_path)
    assert report.verdict == "passed", report.text


def test_consecutive_seeds_cover_both_topologies_and_half_have_latency():
    scenarios = [choose_scenario(seed, parse_options(["godwit"])) for seed in range(5, 13)]
    assert collections.Counter((each.daemons, each.round_trip) for each in scenarios) == {
        (1, 0): 2, (1, 70): 1, (1, 230): 1, (3, 0): 2, (3, 70): 1, (3, 230): 1}


@pytest.mark.parametrize("arguments", [[], ["--partial"], ["--protections"], ["--witness"]])
def test_random_plans_name_only_applicable_faults(arguments):
    for seed in range(200):
        scenario = choose_scenario(seed, parse_options(["godwit", *arguments]))
        options = runner.parse_options(["godwit", "--stores", scenario.stores])
        options.guarantees, options.nodes = True, scenario.daemons > 1
        options.sick_disks, options.witness = scenario.has_sick_disks, scenario.daemons == 2
        assert all(FAULTS[name].applies(options) for _, name, _ in scenario.plan), scenario


@pytest.mark.parametrize("kind, expected, status, code, outcome", [
    (Kind.GET, ANY, 404, "NoSuchKey", Outcome.OK),
    (Kind.PUT, "old", 404, "NoSuchKey", Outcome.CONDITION_FAILED),
    (Kind.PUT, None, 412, "PreconditionFailed", Outcome.CONDITION_FAILED),
    (Kind.PUT, ANY, 400, "RequestTimeout", Outcome.NOT_APPLIED),
    (Kind.DELETE, ANY, 503, "ServiceUnavailable", Outcome.UNKNOWN),
])
def test_outcome_of_an_error_response(kind, expected, status, code, outcome):
    assert outcome_of(kind, expected, (status, {}, f"<Code>{code}</Code>".encode())) is outcome
