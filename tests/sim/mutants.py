#!/usr/bin/env python3
"""Checks that the simulator detects planted bugs (mutants).

    tests/sim/mutants.py [NAME]...   runs the named mutants, such as no_file_sync, or all mutants
    tests/sim/mutants.py --check     only checks that each mutant still applies to the working tree

The chosen mutants are compiled into one build, and an environment variable enables one at a time.
A mutant in DIRECTED_TESTS must fail its test. The swarm must find those in SWARM_MUTANTS and
SWARM_SEARCHES. For any other mutant, the scenarios run until a check fails. Each search takes at
most $LIMIT seconds (600).

The build uses the CMake preset $PRESET (release) and a clone of the last commit, which is kept in
build/mutants. PRESET=quick saves time unless a search is long. The nightly workflow runs the mutants.
"""
import functools
import glob
import itertools
import os
import signal
import subprocess
import sys
import textwrap
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CLONE = os.path.join(ROOT, "build", "mutants")
PRESET = os.environ.get("PRESET", "release")
LIMIT = int(os.environ.get("LIMIT", "600"))
LEASE, VOTERS = "src/primary/nodes/lease.cc", "src/primary/voters.cc"
HISTORY, LOCKS = "src/replica/decide/history.cc", "src/replica/format/versioning.cc"
MERGE, MESH, MESH_GROUP = [f"src/mesh/{name}.cc" for name in ("versions", "mesh_set", "mesh_group")]
TREE, UPLOADS, LISTING, RECORDS, UNFLUSHED, BATCHES = [f"src/store/file/file_{name}.cc" for name in (
    "tree", "uploads", "listing", "records", "unflushed", "batches")]
EXTRAS, GC, PARTS, VERIFY = [f"src/transfer/{name}.cc" for name in ("extras", "gc", "parts_copy", "verify")]

# Each row is (name, file, original text, replacement). The original text must occur exactly once in
# the file. In the replacement, BUG is true while this mutant is enabled. Rows with the same name
# form one mutant.
MUTANTS = [
    # Mutants of groups with a primary.
    ("commit_ignores_targets", VOTERS, "  Completion targets;", "  if (BUG) return own; Completion targets;"),
    ("recovery_point_skips_bodies", "src/replica/decide/recovery_point.h", "if (ends_entry && incomplete_rows.empty())",
     "if (ends_entry && (BUG || incomplete_rows.empty()))"),
    ("lagging_target_serves_reads", "src/primary/nodes/local_reads.cc", "if (store_->follower().has_reached(",
     "if (BUG || store_->follower().has_reached("),
    ("read_lease_never_ends", "src/primary/nodes/local_reads.cc", "world_.mono_now() - reply->asked < less_drift(kReadLease);",
     "(BUG || world_.mono_now() - reply->asked < less_drift(kReadLease));"),
    ("serves_without_lease", LEASE, "has_lease() && now < lease_until_", "has_lease() && (BUG || now < lease_until_)"),
    ("followed_for_ever", LEASE, "return now < other.contact().follows_until;",
     "return BUG || now < other.contact().follows_until;"),
    ("needs_etcd_to_go_on", LEASE, "|| std::ranges::all_of(parts_.others, follows)",
     "|| (!BUG && std::ranges::all_of(parts_.others, follows))"),
    ("lease_not_awaited", LEASE, "if (held && !revokes) co_return false;", "if (!BUG && held && !revokes) co_return false;"),
    ("death_never_proven", LEASE, "if (!finds_primary_dead() ||", "if (BUG || !finds_primary_dead() ||"),
    ("revoked_lease_trusted", LEASE, "if (time <= confirmed_ ||", "if (BUG || time <= confirmed_ ||"),
    ("others_not_asked_at_start", LEASE, "if (!parts_.roles.is_shared()) {", "if (!BUG && !parts_.roles.is_shared()) {"),
    ("lease_period_unrecorded", "src/coordination/witness.cc", "record.period = ttl;", "if (!BUG) record.period = ttl;"),

    # Mutants of groups without a primary.
    ("replaced_version_stays", MERGE, "if (!has_replaced(offer, version))", "if (BUG || !has_replaced(offer, version))"),
    ("concurrent_version_dropped", MERGE, "return covers(state.context, version.dot) &&",
     "return (BUG || covers(state.context, version.dot)) &&"),
    ("removed_comes_back", MERGE, "if (!covers(own.context, version.dot))",
     "if (BUG ? !own.lists(version.dot) : !covers(own.context, version.dot))"),
    ("policy_ignored", MERGE, "if (policy != ConflictPolicy::first_write_wins)",
     "if (BUG || policy != ConflictPolicy::first_write_wins)"),
    ("one_answer_too_few", MESH, "if (!quorum || votes >= *quorum ||", "if (BUG || !quorum || votes >= *quorum ||"),
    ("one_ack_too_few", MESH_GROUP, "const std::size_t needed = written_.empty() ?",
     "const std::size_t needed = BUG || written_.empty() ?"),
    ("conditions_side_by_side", MESH_GROUP, "auto locking = options_.expected ||",
     "auto locking = (!BUG && options_.expected) ||"),

    # Mutants of the copy engine and the stores.
    ("attribute_error_ignored", TREE, "if (!attribute && attribute.error()", "if (!BUG && !attribute && attribute.error()"),
    ("record_by_name", TREE, "auto attribute = opened.file->attribute(kAttribute);",
     "auto attribute = opened.file->attribute(kAttribute); if (BUG) { attribute = std::nullopt;"
     " if (auto again = disk_.open(path_of(key), OpenMode::read)) attribute = (*again)->attribute(kAttribute); }"),
    ("temporary_file_in_sight", TREE, 'staged.spare_path = own_path(fmt::format("tmp/{:016x}", random));',
     'staged.spare_path = BUG ? path_of(fmt::format("{:016x}", random)) : own_path(fmt::format("tmp/{:016x}", random));'),
    ("temporary_file_left_behind", TREE, "if (!path.empty()) (void)disk->remove_file(path);",
     "if (!BUG && !path.empty()) (void)disk->remove_file(path);"),
    ("no_ancestor_sync", "src/store/file/file_durable_dirs.cc", 'if (directory == "/") break;', 'if (BUG || directory == "/") break;'),
    ("no_directory_sync", TREE, "Result<void> synced = sync_names(", "Result<void> synced = BUG ? Result<void>() : sync_names("),
    ("no_file_sync", TREE, "if (durable) GODWIT_CHECK(staged.file->sync());",
     "if (!BUG) if (durable) GODWIT_CHECK(staged.file->sync());"),
    ("sync_error_ignored", TREE, "if (durable) GODWIT_CHECK(staged.file->sync());",
     "if (durable) { const auto synced = staged.file->sync(); if (!BUG) GODWIT_CHECK(Result<void>(synced)); }"),
    ("not_atomic", TREE, "  if (staged.path.empty()) {\n    Result<void> linked",
     "  if (BUG && on_existing == OnExisting::replace) (void)disk_.remove_file(to);\n"
     "  if (staged.path.empty()) {\n    Result<void> linked"),
    ("put_claims_to_be_synced", TREE, ".synced = staged.synced};\n  if (worth_keeping", ".synced = BUG || staged.synced};\n  if (worth_keeping"),
    ("put_claims_to_be_synced", TREE, "staged.synced};\n  if (!worth_keeping", "BUG || staged.synced};\n  if (!worth_keeping"),
    ("sidecar_forgotten_at_once", TREE, "tree.options().fsync != Fsync::batch ||", "BUG || tree.options().fsync != Fsync::batch ||"),
    ("time_not_kept", TREE, "if (options.modified) GODWIT_CHECK(staged.file->set_modified(",
     "if (!BUG && options.modified) GODWIT_CHECK(staged.file->set_modified("),
    ("time_not_kept", TREE, "if (worth_keeping(record) && options.modified)", "if (!BUG && worth_keeping(record) && options.modified)"),
    ("sidecar_of_any_version", RECORDS, "return of_this_version ?", "return BUG || of_this_version ?"),
    ("sidecar_of_any_version", RECORDS, "as_bytes(key))), inode);", "as_bytes(key))), BUG ? 0 : inode);"),
    ("change_not_seen", "src/store/file/file_reader.cc", "if (now->size <= object_->stat.size) co_return changed();",
     "if (BUG) co_return Result<void>(); if (now->size <= object_->stat.size) co_return changed();"),
    ("no_space_ignored", BATCHES, "GODWIT_CHECK(staged.file->write_at(0, as_bytes(put.bytes)));",
     "const auto written = staged.file->write_at(0, as_bytes(put.bytes)); if (!BUG) GODWIT_CHECK(Result<void>(written));"),
    ("listing_drops_entries", LISTING, "if (page.empty()) return fail(Error(stepped.error()));",
     "if (BUG || page.empty()) return fail(Error(stepped.error()));"),
    ("listing_error_is_the_end", LISTING,
     "GODWIT_TRY(const std::vector<DirectoryEntry> entries, tree_->disk().list(path));",
     "auto listed = tree_->disk().list(path); if (BUG && !listed) listed = std::vector<DirectoryEntry>();"
     " GODWIT_TRY(const std::vector<DirectoryEntry> entries, std::move(listed));"),
    ("gc_by_the_time_of_the_source", UPLOADS, "std::string(kStagedId) + entry.name, stat->changed",
     "std::string(kStagedId) + entry.name, BUG ? stat->modified : stat->changed"),
    ("gc_misses_half_removed", UPLOADS, "if (stat) found.push_back({leftover,", "if (!BUG && stat) found.push_back({leftover,"),
    ("part_noted_too_early", UPLOADS, "GODWIT_CHECK(part.file->sync());", "if (!BUG) GODWIT_CHECK(part.file->sync());"),
    ("upload_not_durable", UPLOADS, "if (is_durable) GODWIT_CHECK(tree_->sync_names(",
     "if (is_durable && !BUG) GODWIT_CHECK(tree_->sync_names("),
    ("unflushed_doubt_forgotten", UNFLUSHED, "GODWIT_CHECK(replace_file(disk_, doubt.path, as_bytes(text)));",
     "GODWIT_CHECK(replace_file(disk_, doubt.path, as_bytes(text))); if (BUG) (void)disk_.remove_file(doubt.path);"),
    ("unflushed_failure_is_flushed", UNFLUSHED, "  mark_lost(markers);\n  return fail(", "  if (!BUG) mark_lost(markers);\n  return fail("),
    ("unflushed_note_not_durable", UNFLUSHED, "    GODWIT_CHECK(replace_file(disk_, path, as_bytes(text)));\n    GODWIT_TRY(",
     "if (BUG) { GODWIT_TRY(const auto file, disk_.open(path, OpenMode::write_new));\n"
     " GODWIT_CHECK(file->write_at(0, as_bytes(text))); }"
     " else { GODWIT_CHECK(replace_file(disk_, path, as_bytes(text))); }\n    GODWIT_TRY("),
    ("unflushed_note_not_durable", UNFLUSHED, "GODWIT_CHECK(sync_names_());\n    markers_.push_back(",
     "if (!BUG) GODWIT_CHECK(sync_names_());\n    markers_.push_back("),
    ("unflushed_note_removed_early", UNFLUSHED, "const Result<void> synced = disk_.sync_all(root);",
     "if (BUG) GODWIT_CHECK(remove(markers));"
     " const Result<void> synced = disk_.sync_all(root); if (BUG && synced) return {};"),
    ("bytes_not_proven", "src/store/memory/memory_store.cc", "GODWIT_CO_CHECK(check_md5(", "if (!BUG) GODWIT_CO_CHECK(check_md5("),
    ("bytes_not_proven", "src/transfer/bodies.cc", "etag_ != expected_)", "etag_ != expected_ && !BUG)"),
    ("doubt_not_copied", "src/transfer/comparison.cc", "|| is_doubtful(target.etag)) return Decision::copy;",
     "|| (!BUG && is_doubtful(target.etag))) return Decision::copy;"),
    ("delete_after_failed_copies", EXTRAS, "if (resources_.progress.failed > 0)", "if (!BUG && resources_.progress.failed > 0)"),
    ("delete_after_failed_listing", EXTRAS, "is_complete = !run.listing_error &&", "is_complete = (BUG || !run.listing_error) &&"),
    ("gc_for_real_in_a_dry_run", GC, "if (run == Run::real) aborted", "if (BUG || run == Run::real) aborted"),
    ("gc_takes_the_young", GC, "if (upload.started > before)", "if (!BUG && upload.started > before)"),
    ("parts_of_two_versions", PARTS, "GODWIT_CO_CHECK(co_await verify_source(md5s));",
     "if (!BUG) GODWIT_CO_CHECK(co_await verify_source(md5s));"),
    ("parts_of_two_versions", PARTS, "if (!may_be_appended_to()) options.if_match",
     "if (!BUG && !may_be_appended_to()) options.if_match"),
    ("parts_of_two_versions", PARTS, "&& !appended) co_return replaced();", "&& !appended && !BUG) co_return replaced();"),
    ("resume_of_another_version", PARTS, "return saved.source_etag == source_.etag &&",
     "if (BUG) return saved.part_size == plan_.layout.part_size; return saved.source_etag == source_.etag &&"),
    ("resume_with_nothing", PARTS, "&& !was_verified(part)) continue;", "&& (BUG || !was_verified(part))) continue;"),
    ("repair_counts_each_try", VERIFY, "if (bad && repairs_) push_copy(job.source);",
     "if (BUG && bad && repairs_) co_return co_await copy(job); if (bad && repairs_) push_copy(job.source);"),
    ("repair_copies_what_is_same", VERIFY, "if (bad && repairs_) push_copy(", "if ((bad || (BUG && read > 0)) && repairs_) push_copy("),
    ("verify_listing_error_is_the_end", VERIFY, "found_.listing_error = std::move(",
     "if (!BUG) found_.listing_error = std::move("),
    ("verify_unreadable_is_same", VERIFY, "++found_.unreadable;\n      report(EventKind::unreadable, job.source",
     "if (BUG) { ++found_.same; return true; }"
     " ++found_.unreadable;\n      report(EventKind::unreadable, job.source"),
    ("verify_metadata_not_compared", "src/transfer/content_check.cc", "if (!source.user_metadata ||",
     "if (BUG || !source.user_metadata ||"),
    ("gateway_failure_is_no_such_key", "src/gateway/calls/version_calls.cc",
     "if (error.code() != Code::not_found)", "if (!BUG && error.code() != Code::not_found)"),
    ("gateway_if_match_not_atomic", "src/gateway/calls/conditions.cc", "co_return Expected{current->version};",
     "if (BUG) co_return std::nullopt; co_return Expected{current->version};"),
]
# The swarm simulation must find these mutants, with features that break no rule without a mutant.
SWARM_FEATURES = "versions,locks,tags,conditions,lifecycle,access_keys,policies,multipart,encryption,events,buckets,locations"
SWARM_MUTANTS = [
    ("range_is_not_verified", "src/transfer/verified_body.cc", "const ByteRange needed =",
     "if (BUG) blocks.clear(); const ByteRange needed ="),
    ("legal_hold_ignored", LOCKS, "if (lock.legal_hold.value_or(false)) {", "if (!BUG && lock.legal_hold.value_or(false)) {"),
    ("lock_change_forgets_hold", LOCKS, "request.legal_hold ? request.legal_hold", "BUG || request.legal_hold ? request.legal_hold"),
    ("marker_delete_uncovers_nothing", HISTORY, "if (newest && !newest->attributes().is_delete_marker()) {",
     "if ((!BUG || is_current) && newest && !newest->attributes().is_delete_marker()) {"),
    ("overwrite_keeps_no_version", HISTORY, "if (current_) add_older(*current_,", "if (!BUG && current_) add_older(*current_,"),
    ("lifecycle_ignores_filter", "src/objects/lifecycle.cc", "if (!rule.filter.matches(subject)) continue;",
     "if (!BUG && !rule.filter.matches(subject)) continue;"),
    ("lifecycle_expires_early", "src/objects/lifecycle.cc", "const Duration period = day * static_cast<std::int64_t>(days.value_or(0));",
     "const Duration period = BUG ? day / 4 : day * static_cast<std::int64_t>(days.value_or(0));"),
    ("listing_shows_ciphertext", "src/objects/encryption.cc", "std::string_view envelope = listed;",
     "std::string_view envelope = listed; if (BUG) co_return Result<void>();"),
    ("changed_tags_unread", "src/replica/format/version_attributes.cc", "if (!value) co_return stored;",
     "if (BUG || !value) co_return stored;"),
    ("settings_never_refreshed", "src/objects/records/record_folder.cc", "if (!is_same || !requests_.empty()) set(",
     "if (!BUG && (!is_same || !requests_.empty())) set("),
    ("located_bucket_served_at_home", "src/objects/buckets.cc", "if (!pointer_of(name).empty()) co_return",
     "if (!BUG && !pointer_of(name).empty()) co_return"),
]
MUTANTS += SWARM_MUTANTS
# The swarm simulation must find these mutants in plans that have the given ingredients.
SWARM_SEARCHES = {
    "commit_ignores_targets": "cut_off,mid_request",
    "recovery_point_skips_bodies": "catch_up_failover,backups",
    "lagging_target_serves_reads": "nodes,distance",
    "read_lease_never_ends": "nodes,cut_off",
    "gateway_failure_is_no_such_key": "cut_off",
    "gateway_if_match_not_atomic": "conditions,distance",
}
# Random runs find these mutants late or never, so each has a test: (program, name of the test).
DIRECTED_TESTS = {
    "serves_without_lease": ("fencing_test", "no_two_nodes_serve_at_once"),
    "followed_for_ever": ("fencing_test", "no_two_nodes_serve_at_once"),
    "lease_not_awaited": ("fencing_test", "no_two_nodes_serve_at_once"),
    "needs_etcd_to_go_on": ("fencing_test", "no_write_fails_while_etcd_is_away_or_emptied"),
    "death_never_proven": ("fencing_test", "writes_resume_in_both_other_regions_within_about_two_seconds"),
    "revoked_lease_trusted": ("fencing_test", "a_primary_behind_a_rejecting_firewall_serves_no_stale_read"),
    "others_not_asked_at_start": ("fencing_test", "a_primary_that_was_replaced_while_it_was_down_does_not_serve"),
    "lease_period_unrecorded": ("scripted_test", "a_successor_waits_for_the_long_lease"),
}
NAMES = list(dict.fromkeys(name for name, *_ in MUTANTS))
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


def mutate(root, names):
    """Returns the mutated text of each file. Exits if a row no longer matches the source."""
    texts, stale = {}, []
    for name, file, old, new in MUTANTS:
        if name not in names:
            continue
        if file not in texts:
            with open(os.path.join(root, file), encoding="utf-8") as source:
                texts[file] = '#include "base/mutant.h"\n' + source.read()
        if texts[file].count(old) != 1:
            stale.append(f"{name}: {file} has changed; this text must occur exactly once: {old}")
        texts[file] = texts[file].replace(old, new.replace("BUG", f"mutant({NAMES.index(name)})"))
    if stale:
        sys.exit("\n".join(stale))
    return {**texts, "src/base/mutant.h": SWITCH}


def check():
    """Exits unless all rows and directed tests match the working tree."""
    mutate(ROOT, NAMES)
    sources = []
    for folder in ("src", "tests"):
        for path in glob.glob(f"{ROOT}/{folder}/**/*_test.cc", recursive=True):
            with open(path, encoding="utf-8") as source:
                sources.append(source.read())
    for name in {*DIRECTED_TESTS, *SWARM_SEARCHES} - set(NAMES):
        sys.exit(f"there is no mutant '{name}'")
    for name in NAMES:
        if search_for(name)[0] is found_by_scenarios and not kind_that_finds(name):
            sys.exit(f"{name}: no scenario runs this code; list the mutant in SWARM_SEARCHES or DIRECTED_TESTS")
    for name, (_, test) in DIRECTED_TESTS.items():
        if not any(f" {test})" in source for source in sources):
            sys.exit(f"{name}: there is no test '{test}'")


def build(names):
    os.makedirs(CLONE, exist_ok=True)
    if not os.path.isdir(CLONE + "/.git"):
        run("git", "clone", "-q", ROOT, ".")
    run("git", "fetch", "-q", "origin", "HEAD")
    run("git", "checkout", "-q", "--force", "--detach", "FETCH_HEAD")
    for file, text in mutate(CLONE, names).items():
        with open(os.path.join(CLONE, file), "w", encoding="utf-8") as out:
            out.write(text)
    programs = {program for name in names for program in search_for(name)[1]}
    run("cmake", "--preset", PRESET, "-DGODWIT_TESTS=ON", "-DGODWIT_TEST_HOOKS=ON", stdout=subprocess.DEVNULL)
    run("cmake", "--build", f"build/{PRESET}", "--target", *sorted(programs), stdout=sys.stderr)


@functools.cache
def path_of(program):
    """Returns the path of a built program. Ninja lists it as the only input of the program's target."""
    query = run("ninja", "-C", f"build/{PRESET}", "-t", "query", program, capture_output=True, text=True)
    return f"build/{PRESET}/" + next(word for word in query.stdout.split() if word.endswith("/" + program))


def execute(command, mutant=None):
    """Runs `command` for at most LIMIT seconds, with the named mutant or none enabled."""
    environment = {**os.environ, "MUTANT": str(NAMES.index(mutant) if mutant else -1)}
    return subprocess.run(["timeout", str(LIMIT), *command], cwd=CLONE, env=environment, capture_output=True, text=True)


def seeds(step=1):
    """Yields every `step`-th seed until LIMIT seconds have passed."""
    deadline = time.monotonic() + LIMIT
    return itertools.takewhile(lambda _: time.monotonic() < deadline, itertools.count(1, step))


def failed_assertion(done):
    """Returns the message of the assertion that aborted a process, or None."""
    if done.returncode not in (-signal.SIGABRT, 128 + signal.SIGABRT):
        return None
    return next((line for line in done.stderr.splitlines() if "assertion failed" in line), None)


def failure_of(done, marker):
    """Returns the failed assertion of a simulator, or else the first line of its output with `marker`."""
    lines = (line.strip() for line in done.stdout.splitlines() if marker in line)
    return failed_assertion(done) or next(lines, "the simulator crashed or hung")


def kind_of(scenario):
    return "primaries" if scenario.startswith("primaries_") else "mover"


def kind_that_finds(name):
    """Returns the kind of scenario that runs a mutant's code, or None if only the swarm does."""
    file = next(file for each, file, *_ in MUTANTS if each == name)
    if file.startswith(("src/store/", "src/transfer/")):
        return "mover"
    return "primaries" if file.startswith("src/mesh/") else None


def found_by_test(name):
    program, test = DIRECTED_TESTS[name]
    command = [path_of(program), f"--gtest_filter=*.{test}:*.{test}/*"]
    if execute(command).returncode != 0:
        sys.exit(f"{name}: {test} fails without the mutant")
    return f"{program}, {test}" if execute(command, name).returncode != 0 else None


def found_by_swarm(name):
    ingredients = ["--with", SWARM_SEARCHES[name]] if name in SWARM_SEARCHES else ["--only", SWARM_FEATURES]
    for seed in seeds():
        command = [path_of("godwit_swarm"), "--seed", str(seed), *ingredients]
        done = execute(command, name)
        if done.returncode != 0:
            if execute(command).returncode != 0:
                sys.exit(f"{name}: swarm seed {seed} fails without the mutant")
            return f"swarm seed {seed}, {failure_of(done, 'violation: ')}"
    return None


def found_by_scenarios(name):
    kind = kind_that_finds(name)
    scenarios = sorted(each for each in os.listdir(CLONE + "/tests/sim/scenarios") if kind_of(each) == kind)
    # Most mutants fail in the first seeds of some scenario, so reach every scenario early.
    batch = 4
    for first in seeds(batch):
        for scenario in scenarios:
            done = execute([path_of("godwit_sim"), "--scenario", "tests/sim/scenarios/" + scenario,
                            "--seeds", str(first), str(first + batch - 1)], name)
            if done.returncode != 0:
                return f"{scenario}, {failure_of(done, 'seed')}"
    return None


def search_for(name):
    """Returns the function that searches for a mutant, and the programs that the function runs.

    The function returns the failure that exposed the mutant, or None if the mutant survived.
    """
    if name in DIRECTED_TESTS:
        return found_by_test, [DIRECTED_TESTS[name][0]]
    if name in SWARM_SEARCHES or any(name == each for each, *_ in SWARM_MUTANTS):
        return found_by_swarm, ["godwit_swarm"]
    return found_by_scenarios, ["godwit_sim"]


def main():
    if sys.argv[1:] in (["-h"], ["--help"]):
        print(__doc__, textwrap.fill("Mutants: " + ", ".join(NAMES), 100), sep="\n")
        return
    if sys.argv[1:] == ["--check"]:
        check()
        print(f"all {len(NAMES)} mutants fit")
        return
    wanted = sys.argv[1:] or NAMES
    for name in set(wanted) - set(NAMES):
        sys.exit(f"there is no mutant '{name}'")
    build(wanted)
    missed = 0
    for name in wanted:
        search, _ = search_for(name)
        begun = time.monotonic()
        where = search(name)
        missed += where is None
        print(f"{name}: {time.monotonic() - begun:.0f} s, {where or 'NOT FOUND'}", flush=True)
    sys.exit(1 if missed else 0)


if __name__ == "__main__":
    main()
