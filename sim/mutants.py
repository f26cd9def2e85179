#!/usr/bin/env python3
"""Shows that mistakes in src/catalog, src/replica and src/topology are seen: plants them in a clone, all in one build,
and with each of them replays the histories of the model, and runs the simulation, until something breaks.

    sim/mutants.py [NAME]...     only these, e.g. no_intent
    LIMIT=300                    seconds for each
By hand or at night, not in CI. What is planted is the last commit; the clone stays in build/mutants.
"""
import os
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
CLONE = os.path.join(ROOT, "build", "mutants")
RULES, STATE = "src/catalog/rules.cc", "src/catalog/tables.cc"
REPLICA, FOLLOWER = "src/replica/replica.cc", "src/topology/follower.cc"
RECONCILE, CLASSIFY = "src/replica/reconcile.cc", "src/replica/classify.cc"
OFFERS, DETAILS = "src/replica/offers.cc", "src/replica/details.h"
IDENTITY, FETCHER = "src/replica/identity.cc", "src/replica/fetcher.cc"
GROUP, WRITES = "src/topology/multi_primary.cc", "src/topology/multi_primary_writes.cc"
QUORUM, VERIFIER = "src/quorum/quorum.cc", "src/replica/verifier.cc"
LEASE, TAKEOVER, ROLE, PRIMARY, READS, MOVES = OF_PRIMARY = [f"src/topology/{name}.cc" for name in (
    "primary_lease", "takeover", "primary_role", "primary_replica", "primary_reads", "primary_moves")]

# name, file, what is there once, what takes its place; BUG is true when this one is chosen
MUTANTS = [
    ("write_replaces_all", RULES, "return context.covers(each.dot);", "return BUG || context.covers(each.dot);"),
    ("stale_offer_unheard", RULES, "merged.is_stale = true;", "merged.is_stale = !BUG;"),
    ("held_by_both_is_replaced", RULES, "!holds(offer.versions, each.dot) &&",
     "(BUG || !holds(offer.versions, each.dot)) &&"),
    ("removed_comes_back", RULES, "if (known.covers(each.dot)) {", "if (!BUG && known.covers(each.dot)) {"),
    ("clock_ahead_of_flight", STATE, "under_way_.empty() ?", "BUG || under_way_.empty() ?"),
    ("failed_write_counts", STATE, "  know(*intent.own);\n  if (!stored) return {};",
     "  know(*intent.own);\n  if (BUG && !stored) return finish_applied(changes, intent, StoredObject());"
     "  if (!stored) return {};"),
    ("known_before_merged", STATE, "Merged merged = merge(",
     "if (BUG) { for (const Version& each : offer.versions) know(each.dot); } Merged merged = merge("),
    ("removals_collected_early", STATE, "passed = std::min(passed,", "if (!BUG) passed = std::min(passed,"),
    ("clock_with_each_page", STATE, "page.is_last = rows.size() < most;", "page.is_last = BUG || rows.size() < most;"),
    ("no_intent", REPLICA, "auto begun = co_await catalog_->write(step, kv::Durability::now);",
     "const auto durability = BUG ? kv::Durability::later : kv::Durability::now;"
     " auto begun = co_await catalog_->write(step, durability);"),
    ("unknown_is_failed", REPLICA, "if (sent || sent.error()", "if (BUG || sent || sent.error()"),
    ("no_window", REPLICA, "const bool is_over =", "const bool is_over = BUG ||"),
    ("absence_proves_removal", REPLICA, "(wanted != kNothing ||", "(BUG || wanted != kNothing ||"),
    ("answers_unchecked", RECONCILE, "if (!is_as_recorded && (", "if (!BUG && !is_as_recorded && ("),
    ("losers_dropped", OFFERS, "GODWIT_CO_CHECK(co_await fetcher_.archive(",
     "if (!BUG) GODWIT_CO_CHECK(co_await fetcher_.archive("),
    ("late_write_believed", CLASSIFY, "return is_known ?", "return !BUG && is_known ?"),
    ("lost_is_removed", RECONCILE, "while (!left.empty()) {", "while (!BUG && !left.empty()) {"),
    ("one_look_suffices", VERIFIER, "if (continuity != Continuity::same || !copy_) co_return !is_set_back;",
     "if (BUG || continuity != Continuity::same || !copy_) co_return BUG || !is_set_back;"),
    ("tokens_of_another_disk_trusted", VERIFIER, "copy_ = StoreCopy();", "if (!BUG) copy_ = StoreCopy();"),
    ("restored_without_stamps_is_new", CLASSIFY, "return object.modified <= copy->made ?",
     "return !BUG && object.modified <= copy->made ?"),
    ("unseen_is_replaced", DETAILS, "if (!is_there) return {", "if (BUG) return {}; if (!is_there) return {"),
    ("any_version_copied", FETCHER, "is_other = !is_stamped(info)", "is_other = !BUG && !is_stamped(info)"),
    ("positions_over_failures", FOLLOWER, "return oldest ? *oldest - 1 : read_;",
     "return oldest && !BUG ? *oldest - 1 : read_;"),
    ("clock_over_failures", FOLLOWER, "is_end = end_ && now.second >= end_->position;",
     "is_end = end_ && (BUG || now.second >= end_->position);"),
    ("feed_waits_for_large_objects", FOLLOWER, "return window_.wants_more(",
     "return !(BUG && !window_.empty()) && window_.wants_more("),
    ("set_back_trusted", IDENTITY, "judge(known, number);",
     "BUG ? Continuity::same : judge(known, number);"),
    ("outdated_id_kept", VERIFIER, "return continuity == Continuity::ahead || is_copy;",
     "return !BUG && (continuity == Continuity::ahead || is_copy);"),
    ("others_not_asked_what_is_replaced", WRITES, "if (enough == 1 || ", "if (BUG || enough == 1 || "),
    ("one_ack_too_few", QUORUM, ": wanted_(wanted), order_", ": wanted_(wanted - (BUG && wanted > 0 ? 1 : 0)), order_"),
    ("one_answer_too_few", QUORUM, "const std::size_t quorum = question.quorum;",
     "const std::size_t quorum = question.quorum - (BUG && question.quorum > 1 ? 1 : 0);"),
    ("last_report_lost", FOLLOWER, "|| now != acknowledged_position_", "|| (!BUG && now != acknowledged_position_)"),
    ("restored_machine_unnoticed", GROUP, "|| was_restored.value_or(false);",
     "|| (!BUG && was_restored.value_or(false));"),
    ("condition_of_one_store", WRITES, "if (!expected) co_return Result<void>();",
     "if (BUG || !expected) co_return Result<void>();"),
    ("conditions_side_by_side", WRITES, "if (!expected) co_return co_await turns_",
     "if (BUG || !expected) co_return co_await turns_"),
    ("empty_node_votes", VERIFIER, "if (catalog_.self().may_vote) co_return Result<void>();",
     "if (BUG || catalog_.self().may_vote) co_return Result<void>();"),
    ("serves_without_lease", LEASE, "has_lease() && now < lease_until_",
     "has_lease() && (BUG || now < lease_until_)"),
    ("followed_for_ever", LEASE, "now < other.follows_until",
     "(BUG || now < other.follows_until)"),
    ("needs_etcd_to_go_on", LEASE, "return std::ranges::all_of(others_",
     "return !BUG && std::ranges::all_of(others_"),
    ("lease_not_awaited", LEASE, "if (held && !is_certain)",
     "if (!BUG && held && !is_certain)"),
    ("heartbeats_unheard", LEASE, "if (is_from_primary) primary_heard_",
     "if (!BUG && is_from_primary) primary_heard_"),
    ("silence_proves_death", LEASE, "other.node->refuses_connections() ?",
     "(BUG && !answer) || other.node->refuses_connections() ?"),
    ("death_never_proven", LEASE, "return primary != nullptr &&",
     "return !BUG && primary != nullptr &&"),
    ("others_not_asked_at_start", LEASE, "co_await exchange_all(context);",
     "if (!BUG) co_await exchange_all(context);"),
    ("new_primary_reads_alone", READS, "if (!takeover.is_done())",
     "if (!BUG && !takeover.is_done())"),
    ("feeds_taken_for_read", TAKEOVER, ".end = end.end",
     ".end = BUG ? 0 : end.end"),
    ("any_target_is_fresh", READS, "if (!is_news(*wanted, own))",
     "if (BUG || !is_news(*wanted, own))"),
    ("older_state_believed", ROLE, "rank_of(heard) <= rank_of(state_)",
     "(BUG ? heard == state_ : rank_of(heard) <= rank_of(state_))"),
    ("unknown_called_refused", PRIMARY, "so_far = Outcome::unknown;",
     "if (!BUG) so_far = Outcome::unknown;"),
    ("writes_pass_the_gate", PRIMARY, "if (!role_.is_held()) {",
     "if (BUG || !role_.is_held()) {"),
    ("new_primary_replaces_too_little", PRIMARY, "write.replaced.join(known);",
     "if (!BUG) write.replaced.join(known);"),
    ("at_risk_not_named", MOVES, "report.at_risk.push_back(",
     "if (!BUG) report.at_risk.push_back("),
    ("lost_node_called_exact", MOVES, "report.exact = false;",
     "report.exact = BUG;"),
    ("stops_without_handing_over", MOVES, "if (is_wanted &&",
     "if (!BUG && is_wanted &&"),
]
SWITCH = """#pragma once
#pragma GCC diagnostic ignored "-Wmisleading-indentation"
#include <cstdlib>
inline bool mutant(int number) {
  static const char* const chosen = std::getenv("MUTANT");
  return chosen != nullptr && std::atoi(chosen) == number;
}
"""


def run(*command, **options):
    return subprocess.run(command, check=True, cwd=CLONE, **options)


def plant():
    os.makedirs(CLONE, exist_ok=True)
    if not os.path.isdir(CLONE + "/.git"):
        run("git", "clone", "-q", ROOT, ".")
    run("git", "fetch", "-q", "origin", "HEAD")
    run("git", "checkout", "-q", "--force", "--detach", "FETCH_HEAD")
    texts = {}
    for number, (name, file, old, new) in enumerate(MUTANTS, 1):
        text = texts.setdefault(file, open(os.path.join(CLONE, file), encoding="utf-8").read())
        if text.count(old) != 1:
            sys.exit(f"{name}: {file} has changed; this is not there once: {old}")
        texts[file] = text.replace(old, new.replace("BUG", f"mutant({number})"))
    texts["src/base/mutant.h"] = SWITCH
    for file, text in texts.items():
        with open(os.path.join(CLONE, file), "w", encoding="utf-8") as out:
            out.write(text if text == SWITCH else '#include "base/mutant.h"\n' + text)


def found(number, limit):
    kind = "failover_" if MUTANTS[number - 1][1] in OF_PRIMARY else "primaries_"
    scenarios = sorted(each for each in os.listdir(CLONE + "/sim/scenarios") if each.startswith(kind))
    begun, first, seeds = time.monotonic(), 1, 4 if kind == "failover_" else 20
    environment = {**os.environ, "MUTANT": str(number)}
    replayed = subprocess.run(["tests/model/run.sh", "build/release/tests/catalog_trace", "200"], cwd=CLONE,
                              env=environment, capture_output=True, text=True)
    if replayed.returncode != 0:
        return f"{time.monotonic() - begun:.0f} s, histories of the model"
    while time.monotonic() - begun < limit:
        for scenario in scenarios:
            done = subprocess.run(
                ["timeout", str(limit), "build/release/sim/godwit_sim", "--scenario", "sim/scenarios/" + scenario,
                 "--seeds", str(first), str(first + seeds - 1)],
                cwd=CLONE, env=environment, capture_output=True, text=True)
            if done.returncode != 0:
                line = next((each for each in done.stdout.splitlines() if "seed" in each), " it has crashed, or hangs")
                return f"{time.monotonic() - begun:.0f} s, {scenario},{line}"
        first += seeds
    return None


def main():
    wanted = sys.argv[1:] or [name for name, *_ in MUTANTS]
    plant()
    run("cmake", "--preset", "release", "-DGODWIT_TESTS=ON", stdout=subprocess.DEVNULL)
    run("ninja", "-C", "build/release", "godwit_sim", "catalog_trace", stdout=subprocess.DEVNULL)
    missed = 0
    for number, (name, *_) in enumerate(MUTANTS, 1):
        if name in wanted:
            where = found(number, int(os.environ.get("LIMIT", "300")))
            missed += where is None
            print(f"{name}: {where or 'NOT FOUND'}", flush=True)
    sys.exit(1 if missed else 0)


if __name__ == "__main__":
    main()
