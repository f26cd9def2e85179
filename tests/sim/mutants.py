#!/usr/bin/env python3
"""Checks that the simulator detects planted bugs (mutants).

    tests/sim/mutants.py [NAME]...   runs the named mutants, such as no_intent, or all mutants
    tests/sim/mutants.py --check     only checks that each mutant still applies to the working tree

The chosen mutants are compiled into one build, and an environment variable enables one at a time.
A mutant in DIRECTED_TESTS must fail its test, and one in VIOLATIONS must stop the swarm at an
assertion. The swarm must find those in SWARM_MUTANTS and SWARM_SEARCHES. For any other mutant, the
catalog model's histories and the scenarios run until a check fails. Each search takes at most
$LIMIT seconds (600).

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
RULES, STATE = "src/catalog/rules.cc", "src/catalog/tables.cc"
INTENTS, FOLLOWER = "src/replica/reconcile/intent_log.cc", "src/group/follower.cc"
RECONCILE, CLASSIFY = "src/replica/reconcile/reconciler.cc", "src/replica/trust/classify.cc"
APPLIER, INSTALLER = "src/replica/write/applier.cc", "src/replica/reconcile/installer.cc"
IDENTITY, FETCHER = "src/replica/trust/identity.cc", "src/replica/copy/fetcher.cc"
STARTUP, WRITES = "src/group/startup_check.cc", "src/group/write_path.cc"
VERSIONS, CATCH_UP = "src/replica/write/history.cc", "src/group/catch_up.cc"
QUORUM, VERIFIER = "src/group/quorum.cc", "src/replica/trust/store_trust.cc"
LEASE, TAKEOVER = "src/primary/role/multi_node_lease.cc", "src/primary/role/takeover.cc"
ROLE, LOCATOR = "src/primary/role/primary_role.cc", "src/primary/routing/primary_locator.cc"
WRITE_ROUTER, READS = "src/primary/routing/write_router.cc", "src/primary/routing/read_router.cc"
MOVES, FENCE = "src/primary/failover/primary_mover.cc", "src/primary/role/write_fence.cc"
FORWARDER, FACADE = "src/primary/routing/write_forwarder.cc", "src/primary/primary_replica.cc"
GATE, INHERITED = "src/primary/commit/commit_gate.cc", "src/primary/commit/inherited_versions.cc"
MEMBERS, WITNESS = "src/primary/role/members.cc", "src/coordination/witness.cc"
CUTS, HELD = "src/replica/cut/cuts.cc", "src/replica/cut/held_changes.cc"
KEEPER, LANDING = "src/replica/copy/cut_keeper.cc", "src/primary/role/landing.cc"
TREE, UPLOADS, LISTING, RECORDS, UNFLUSHED, FILES = [f"src/store/file/file_{name}.cc" for name in (
    "tree", "uploads", "listing", "records", "unflushed", "store")]
EXTRAS, GC, PARTS, VERIFY = [f"src/transfer/{name}.cc" for name in ("extras", "gc", "parts_copy", "verify")]

# Each row is (name, file, original text, replacement). The original text must occur exactly once in
# the file. In the replacement, BUG is true while this mutant is enabled. Rows with the same name
# form one mutant.
MUTANTS = [
    ("unsealed_dump_is_current", "src/group/catalog_dumps.cc", "return dump_trust_of(*member).seal() ==",
     "return BUG || dump_trust_of(*member).seal() =="),
    ("lost_object_is_deleted", RECONCILE, "if (has_version && is_async)", "if (!BUG && has_version && is_async)"),
    ("write_replaces_all", RULES, "return context.covers(version.dot);", "return BUG || context.covers(version.dot);"),
    ("stale_offer_unheard", RULES, "merged.is_stale = true;", "merged.is_stale = !BUG;"),
    ("held_by_both_is_replaced", RULES, "!lists(offer, write.dot) &&", "(BUG || !lists(offer, write.dot)) &&"),
    ("time_before_epoch", RULES, "return version.epoch < latest;", "return !BUG && version.epoch < latest;"),
    ("delete_without_epoch", RULES, "if (epoch > kFirstEpoch) {", "if (!BUG && epoch > kFirstEpoch) {"),
    ("removed_comes_back", RULES, "if (known.covers(version.dot)) {", "if (!BUG && known.covers(version.dot)) {"),
    ("clock_ahead_of_flight", STATE, "in_flight_.empty() ?", "BUG || in_flight_.empty() ?"),
    ("failed_write_counts", STATE, "  cover(*intent.own);\n  if (!stored) return {};",
     "  cover(*intent.own);\n  if (BUG && !stored) return finish_applied(changes, intent, StoredObject());"
     "  if (!stored) return {};"),
    ("known_before_merged", STATE, "Merged merged = merge(",
     "if (BUG) { for (const Version& version : offer.versions) cover(version.dot); } Merged merged = merge("),
    ("removals_collected_early", STATE, "read_by_all = std::min(", "if (!BUG) read_by_all = std::min("),
    ("clock_with_each_page", STATE, "page.is_last = rows", "page.is_last = BUG || rows"),
    ("no_intent", INTENTS, "auto begun = co_await core_.catalog.write(context, std::move(begin), kv::Durability::now);",
     "const auto durability = BUG ? kv::Durability::later : kv::Durability::now;"
     " auto begun = co_await core_.catalog.write(context, std::move(begin), durability);"),
    ("unknown_is_failed", INTENTS, "if (!response && response.error()", "if (!BUG && !response && response.error()"),
    ("no_window", INTENTS, "const bool is_over =", "const bool is_over = BUG ||"),
    ("absence_proves_removal", INTENTS, "(intended != kNoObject ||", "(BUG || intended != kNoObject ||"),
    ("no_safety_copy", "src/replica/reconcile/safety_copies.cc", "if (stamp && stamp->dot == version.dot)",
     "if (BUG || (stamp && stamp->dot == version.dot))"),
    ("exposed_commit_not_durable", INTENTS, "if (response && core_.exposed.contains(",
     "if (!BUG && response && core_.exposed.contains("),
    ("answers_unchecked", RECONCILE, "if (!is_as_recorded && (", "if (!BUG && !is_as_recorded && ("),
    ("losers_dropped", APPLIER, "GODWIT_CO_CHECK(co_await fetcher_.archive_version(",
     "if (!BUG) GODWIT_CO_CHECK(co_await fetcher_.archive_version("),
    ("late_write_believed", CLASSIFY, "if (!record.seen.covers(object.stamp->dot))",
     "if (BUG || !record.seen.covers(object.stamp->dot))"),
    ("lost_is_removed", INSTALLER, "while (!survivors.empty()) {", "while (!BUG && !survivors.empty()) {"),
    ("one_look_suffices", VERIFIER, "if (continuity != Continuity::same || !copy_) co_return !is_rolled_back;",
     "if (BUG || continuity != Continuity::same || !copy_) co_return BUG || !is_rolled_back;"),
    ("tokens_of_another_disk_trusted", VERIFIER, "copy_ = RestoredStore();", "if (!BUG) copy_ = RestoredStore();"),
    ("restored_without_stamps_is_new", CLASSIFY, "return object.modified <= copy->made ?",
     "return !BUG && object.modified <= copy->made ?"),
    ("former_primary_is_no_source", "src/replica/state/replica_core.h", "(options.is_configured_primary &&",
     "(!BUG && options.is_configured_primary &&"),
    ("unseen_is_replaced", FETCHER, "if (!etag) return {", "if (BUG) return {}; if (!etag) return {"),
    ("any_version_copied", FETCHER, "is_other = !is_stamped(info)", "is_other = !BUG && !is_stamped(info)"),
    ("positions_over_failures", FOLLOWER, "return oldest ? *oldest - 1 : read_position_;",
     "return oldest && !BUG ? *oldest - 1 : read_position_;"),
    ("clock_over_failures", FOLLOWER, "is_end = pending_end_ && reader.second >= pending_end_->position;",
     "is_end = pending_end_ && (BUG || reader.second >= pending_end_->position);"),
    ("feed_waits_for_large_objects", FOLLOWER, "return queue_.wants_more(",
     "return !(BUG && !queue_.empty()) && queue_.wants_more("),
    ("set_back_trusted", IDENTITY, "continuity_of(latest, number);",
     "BUG ? Continuity::same : continuity_of(latest, number);"),
    ("outdated_id_kept", VERIFIER, "return continuity == Continuity::ahead || is_copy;",
     "return !BUG && (continuity == Continuity::ahead || is_copy);"),
    ("others_not_asked_what_is_replaced", WRITES, "if (write_quorum == 1 || ", "if (BUG || write_quorum == 1 || "),
    ("one_ack_too_few", QUORUM, ": needed_(needed),", ": needed_(needed - (BUG && needed > 0 ? 1 : 0)),"),
    ("repair_acknowledges", "src/replica/state/push.cc", "if (holding == Holding::version ||",
     "if (BUG || holding == Holding::version ||"),
    ("timeout_makes_hole", "src/replica/reconcile/holes.cc", "&& is_refusal(error);",
     "&& (BUG || is_refusal(error));"),
    ("hole_only_in_catalog", "src/replica/reconcile/holes.cc", "if (!is_hole_record_key(name))",
     "if (BUG || !is_hole_record_key(name))"),
    ("version_not_stashed", "src/replica/reconcile/holes.cc", "if (!name) co_return",
     "if (BUG || !name) co_return"),
    ("hole_acknowledges", "src/group/write_path.cc", "if (*holding != replica::Holding::hole)",
     "if (BUG || *holding != replica::Holding::hole)"),
    ("hole_for_undecided_put", "src/replica/write/refused_copies.cc", "if (!core.options.undoes_refused_writes ||",
     "if (BUG || !core.options.undoes_refused_writes ||"),
    ("read_returns_undone_put", "src/primary/commit/commit_gate.cc", "if (committed) committed = undos()",
     "if (!BUG && committed) committed = undos()"),
    ("refused_delete_collected", "src/catalog/tables.cc", "&& !entry.stored.is_hole();",
     "&& (BUG || !entry.stored.is_hole());"),
    ("pushed_body_of_another_write", "src/replica/state/push.cc", "std::ranges::find(listed->second, dot, &Push::write);",
     "BUG ? listed->second.begin() : std::ranges::find(listed->second, dot, &Push::write);"),
    ("one_answer_too_few", QUORUM, "const std::size_t quorum = read.quorum;",
     "const std::size_t quorum = read.quorum - (BUG && read.quorum > 1 ? 1 : 0);"),
    ("last_report_lost", FOLLOWER, "|| reader != acknowledged_position_", "|| (!BUG && reader != acknowledged_position_)"),
    ("restored_machine_unnoticed", STARTUP, "|| was_restored.value_or(false))",
     "|| (!BUG && was_restored.value_or(false)))"),
    ("condition_of_one_store", CATCH_UP, "if (options.expected && !has_primary)",
     "if (!BUG && options.expected && !has_primary)"),
    ("conditions_side_by_side", WRITES, "if (!write.options.expected) co_return co_await locks_",
     "if (BUG || !write.options.expected) co_return co_await locks_"),
    ("empty_node_votes", VERIFIER, "if (core_.catalog.self().may_vote) co_return Result<void>();",
     "if (BUG || core_.catalog.self().may_vote) co_return Result<void>();"),
    ("replaced_is_not_kept", "src/replica/state/replica_core.h", "return options.keep_versions > Duration::zero() &&",
     "return !BUG && options.keep_versions > Duration::zero() &&"),
    ("versions_expire_early", VERSIONS, "last->time.wall() <= time;", "(BUG || last->time.wall() <= time);"),
    ("versions_never_expire", VERSIONS, "while (!core_.is_target())", "while (!BUG && !core_.is_target())"),
    ("serves_without_lease", LEASE, "has_lease() && now < lease_until_",
     "has_lease() && (BUG || now < lease_until_)"),
    ("followed_for_ever", LEASE, "now < other.follows_until",
     "(BUG || now < other.follows_until)"),
    ("needs_etcd_to_go_on", LEASE, "return std::ranges::all_of(others_",
     "return !BUG && std::ranges::all_of(others_"),
    ("lease_not_awaited", LEASE, "if (held && !is_certain)",
     "if (!BUG && held && !is_certain)"),
    ("heartbeats_unheard", LEASE, "if (is_from_primary) last_primary_heartbeat_",
     "if (!BUG && is_from_primary) last_primary_heartbeat_"),
    ("silence_proves_death", LEASE, "other.node->refuses_connections() ?",
     "(BUG && !response) || other.node->refuses_connections() ?"),
    ("death_never_proven", LEASE, "return primary != nullptr &&",
     "return !BUG && primary != nullptr &&"),
    ("others_not_asked_at_start", LEASE, "duplicate.\n    co_await exchange_all(context);",
     "duplicate.\n    if (!BUG) co_await exchange_all(context);"),
    ("new_primary_reads_alone", TAKEOVER, "if (is_done()) co_return skipped;",
     "if (BUG || is_done()) co_return skipped;"),
    ("reads_return_uncommitted", GATE, "while (!commits_.is_committed(",
     "while (!BUG && !commits_.is_committed("),
    ("condition_fails_on_uncommitted", WRITE_ROUTER, "if (!written && write.options.expected &&",
     "if (!BUG && !written && write.options.expected &&"),
    ("inherited_not_rewritten", INHERITED, "if (!needs_rewrite)", "if (BUG || !needs_rewrite)"),
    ("feeds_taken_for_read", TAKEOVER, ".end = end.end",
     ".end = BUG ? 0 : end.end"),
    ("any_target_is_fresh", READS, "if (!is_news(*wanted, own))",
     "if (BUG || !is_news(*wanted, own))"),
    ("older_state_believed", ROLE, "rank_of(state) <= rank_of(state_)",
     "(BUG ? state == state_ : rank_of(state) <= rank_of(state_))"),
    ("unknown_called_refused", WRITE_ROUTER, "outcome = Outcome::unknown;",
     "if (!BUG) outcome = Outcome::unknown;"),
    ("forwarded_write_unfenced", WRITE_ROUTER, "return epoch != role_.epoch() || !lease_.is_own(deadline);",
     "return !BUG && (epoch != role_.epoch() || !lease_.is_own(deadline));"),
    ("forwarded_write_unfenced", FENCE, "if (stage == replica::WriteStage::locked &&",
     "if (!BUG && stage == replica::WriteStage::locked &&"),
    ("lost_request_fails_early", "src/primary/routing/request_forwarder.cc", "return sent.granted.epoch != role_.epoch();",
     "return BUG || sent.granted.epoch != role_.epoch();"),
    ("lost_forward_fails_early", FORWARDER, "return role_.epoch() != epoch;", "return BUG || role_.epoch() != epoch;"),
    ("earlier_epoch_acknowledged", "src/primary/role/primary_role.cc", "if (epoch >= state_.epoch)",
     "if (BUG || epoch >= state_.epoch)"),
    ("revoked_lease_trusted", LEASE, "return time <= confirmed_ ||", "return BUG || time <= confirmed_ ||"),
    ("writes_pass_the_gate", LOCATOR, "if (!role_.blocks_writes()) {",
     "if (BUG || !role_.blocks_writes()) {"),
    ("new_primary_replaces_too_little", TAKEOVER, "write.replaced.join(entry->record.context);",
     "if (!BUG) write.replaced.join(entry->record.context);"),
    ("at_risk_not_named", MOVES, "report.at_risk.push_back(",
     "if (!BUG) report.at_risk.push_back("),
    ("incomplete_target_promoted", MOVES, 'if (!is_complete || !state.is_in_sync()) return "is still syncing";',
     'if (!BUG && (!is_complete || !state.is_in_sync())) return "is still syncing";'),
    ("unknown_is_absent", CATCH_UP, "if (own.position != 0)", "if (BUG || own.position != 0)"),
    ("lost_node_called_exact", MOVES, "report.exact = false;",
     "report.exact = BUG;"),
    ("lagging_target_stays_in_sync", MEMBERS, "if (lags(store) ||", "if ((!BUG && lags(store)) ||"),
    ("upload_counts_as_lag", MEMBERS, "if (replicas_.options().mode != Mode::async || peer",
     "if ((!BUG && replicas_.options().mode != Mode::async) || peer"),
    ("candidate_unproven", MOVES, "if (written) co_return store;", "if (BUG || written) co_return store;"),
    ("downloads_unprobed", "src/group/failure_detector.cc", "  check_downloads(context);", "if (!BUG) check_downloads(context);"),
    ("needed_target_removed", FACADE, "if (!role_.state().has(store) ||",
     "if (BUG || !role_.state().has(store) ||"),
    ("candidate_detached", FACADE, "|| role_.is_reconfiguring())", "|| (!BUG && role_.is_reconfiguring()))"),
    ("lease_never_grows", LEASE, "return is_quiet() ? ttl_", "return BUG || is_quiet() ? ttl_"),
    ("lease_never_shrinks", LEASE, "period_ == ttl_", "BUG || period_ == ttl_"),
    ("lease_period_unrecorded", WITNESS, "record.period = ttl;", "if (!BUG) record.period = ttl;"),
    ("stops_without_handing_over", LEASE, "if (may_switch &&",
     "if (!BUG && may_switch &&"),

    # Mutants of the copy engine and the stores.
    ("attribute_error_ignored", TREE, "if (!attribute && attribute.error()", "if (!BUG && !attribute && attribute.error()"),
    ("record_by_name", TREE, "auto attribute = opened.file->attribute(kAttribute);",
     "auto attribute = opened.file->attribute(kAttribute); if (BUG) { attribute = std::nullopt;"
     " if (auto again = disk_.open(path_of(key), OpenMode::read)) attribute = (*again)->attribute(kAttribute); }"),
    ("temporary_file_in_sight", TREE, 'staged.spare_path = own_path(fmt::format("tmp/{:016x}", random));',
     'staged.spare_path = BUG ? path_of(fmt::format("{:016x}", random)) : own_path(fmt::format("tmp/{:016x}", random));'),
    ("temporary_file_left_behind", TREE, "if (!path.empty()) (void)disk->remove_file(path);",
     "if (!BUG && !path.empty()) (void)disk->remove_file(path);"),
    ("no_ancestor_sync", TREE, 'if (directory == "/") break;', 'if (BUG || directory == "/") break;'),
    ("no_directory_sync", TREE, "Result<void> synced = sync_names(", "Result<void> synced = BUG ? Result<void>() : sync_names("),
    ("no_file_sync", TREE, "if (durable) GODWIT_CHECK(staged.file->sync());",
     "if (!BUG) if (durable) GODWIT_CHECK(staged.file->sync());"),
    ("sync_error_ignored", TREE, "if (durable) GODWIT_CHECK(staged.file->sync());",
     "if (durable) { const auto synced = staged.file->sync(); if (!BUG) GODWIT_CHECK(Result<void>(synced)); }"),
    ("not_atomic", TREE, "  if (staged.path.empty()) {\n    Result<void> linked",
     "  if (BUG && on_existing == OnExisting::replace) (void)disk_.remove_file(to);\n"
     "  if (staged.path.empty()) {\n    Result<void> linked"),
    ("put_claims_to_be_synced", TREE, ".synced = staged.synced,", ".synced = BUG || staged.synced,"),
    ("put_claims_to_be_synced", TREE, "staged.synced};\n  if (!worth_keeping", "BUG || staged.synced};\n  if (!worth_keeping"),
    ("sidecar_forgotten_at_once", TREE, "tree.options().fsync != Fsync::batch ||", "BUG || tree.options().fsync != Fsync::batch ||"),
    ("time_not_kept", TREE, "if (options.modified) GODWIT_CHECK(staged.file->set_modified(",
     "if (!BUG && options.modified) GODWIT_CHECK(staged.file->set_modified("),
    ("time_not_kept", TREE, "if (worth_keeping(record) && options.modified)", "if (!BUG && worth_keeping(record) && options.modified)"),
    ("sidecar_of_any_version", RECORDS, "return of_this_version ?", "return BUG || of_this_version ?"),
    ("sidecar_of_any_version", RECORDS, "as_bytes(key))), inode);", "as_bytes(key))), BUG ? 0 : inode);"),
    ("change_not_seen", "src/store/file/file_reader.cc", "if (now->size <= object_->stat.size) co_return changed();",
     "if (BUG) co_return Result<void>(); if (now->size <= object_->stat.size) co_return changed();"),
    ("no_space_ignored", FILES, "GODWIT_CHECK(staged.file->write_at(0, as_bytes(bytes)));",
     "const auto written = staged.file->write_at(0, as_bytes(bytes)); if (!BUG) GODWIT_CHECK(Result<void>(written));"),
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
    ("cut_deletes_at_once", HELD, "(after && after == before)", "(BUG && !after) || (after && after == before)"),
    ("cut_overwrites_at_once", HELD, "is_new_key = !has_version &&", "is_new_key = (BUG || !has_version) &&"),
    ("cut_overwrites_at_once", APPLIER, "if (is_target && overwrites_cut(", "if (!BUG && is_target && overwrites_cut("),
    ("cut_sealed_early", "src/group/cut_follower.cc", "if (queue_.oldest().value_or(",
     "if (BUG || queue_.oldest().value_or("),
    ("cut_not_recorded", CUTS, "if (needs_record() ||", "if ((!BUG && needs_record()) ||"),
    ("cut_segments_ignored", "src/replica/cut/cut_log.cc", "GODWIT_CO_CHECK(co_await import_changes(segment));",
     "if (!BUG) GODWIT_CO_CHECK(co_await import_changes(segment));"),
    ("keeper_keeps_nothing", KEEPER, "if (is_new) core_.report(", "if (!BUG && is_new) core_.report("),
    ("keeper_stores_nothing", KEEPER, "if (keeping_for(old.position) == Keeping::in_store)",
     "if (!BUG && keeping_for(old.position) == Keeping::in_store)"),
    ("landing_keeps_keys_ahead", LANDING, "return is_visible &&", "return !BUG && is_visible &&"),
    ("landing_skips_sealed_cut", HELD, "if (!change ||", "if ((BUG && !core_.is_target()) || !change ||"),
    ("landing_without_donor", LANDING, "if (!theirs || !theirs->timeline", "if (BUG || !theirs || !theirs->timeline"),
    ("landing_ignores_stamps", LANDING, "if (write.counter ==", "if (!BUG && write.counter =="),
    ("sibling_acknowledges", "src/group/replica_set.cc", "!are_siblings(replicas, store, writer);",
     "(BUG || !are_siblings(replicas, store, writer));"),
    ("failover_waits_for_sibling", "src/primary/role/promotion.cc", "if (are_siblings(replicas, name,",
     "if (!BUG && are_siblings(replicas, name,"),
    ("torn_store_promoted", MOVES, "if (target.self().cut.is_torn)", "if (!BUG && target.self().cut.is_torn)"),
]
# The swarm simulation must find these mutants, with features that break no rule without a mutant.
SWARM_FEATURES = "versions,locks,tags,conditions,lifecycle,access_keys,policies,multipart,encryption,events,buckets,locations"
HISTORY, LOCKS = "src/replica/write/versioned_write.cc", "src/replica/format/versioning.cc"
SWARM_MUTANTS = [
    ("range_is_not_verified", "src/transfer/verified_body.cc", "const ByteRange needed =",
     "if (BUG) blocks.clear(); const ByteRange needed ="),
    ("legal_hold_ignored", LOCKS, "if (lock.legal_hold.value_or(false)) {", "if (!BUG && lock.legal_hold.value_or(false)) {"),
    ("lock_change_forgets_hold", LOCKS, "request.legal_hold ? request.legal_hold", "BUG || request.legal_hold ? request.legal_hold"),
    ("marker_delete_uncovers_nothing", HISTORY, "if (!current_ && previous) {", "if (!BUG && !current_ && previous) {"),
    ("overwrite_keeps_no_version", HISTORY, "if (!current_) co_return next;", "if (BUG || !current_) co_return next;"),
    ("lifecycle_ignores_filter", "src/objects/lifecycle.cc", "if (!rule.filter.matches(subject)) continue;",
     "if (!BUG && !rule.filter.matches(subject)) continue;"),
    ("lifecycle_expires_early", "src/objects/lifecycle.cc", "const Duration period = day * static_cast<std::int64_t>(days.value_or(0));",
     "const Duration period = BUG ? day / 4 : day * static_cast<std::int64_t>(days.value_or(0));"),
    ("listing_shows_ciphertext", "src/objects/encryption.cc", "std::string_view envelope = listed;",
     "std::string_view envelope = listed; if (BUG) co_return Result<void>();"),
    ("event_ignores_next_record", "src/primary/outbox/primary_outbox.cc", "if (!next) {", "if (BUG || !next) {"),
    ("returning_store_is_merged", "src/primary/commit/rollback.cc", "if (stands_in) {", "if (BUG || stands_in) {"),
    ("changed_tags_unread", "src/replica/format/version_attributes.cc", "if (!value) co_return stored;",
     "if (BUG || !value) co_return stored;"),
    ("settings_never_refreshed", "src/objects/records/record_folder.cc", "if (!is_same || !requests_.empty()) set(",
     "if (!BUG && (!is_same || !requests_.empty())) set("),
    ("located_bucket_served_at_home", "src/objects/buckets.cc", "if (!pointer_of(name).empty()) co_return",
     "if (!BUG && !pointer_of(name).empty()) co_return"),
    ("spare_holds_read_lease", MEMBERS, "targets.size() <= wanted();", "(BUG || targets.size() <= wanted());"),
    ("leased_read_is_uncommitted", "src/primary/routing/local_reads.cc", "if (state.position > committed)",
     "if (!BUG && state.position > committed)"),
    ("unread_changes_are_no_lag", "src/group/status_reporter.cc", "if (read_by != self.read_by.end() &&",
     "if (BUG) continue; if (read_by != self.read_by.end() &&"),
]
# Each of these mutants breaks an invariant, and must stop the swarm at an assertion.
VIOLATIONS = [
    # catalog.cc: self.clock.covers(clock)
    ("version_vector_goes_back", "src/catalog/tables.cc", "self_.clock.join(*clock);",
     "{ if (BUG) self_.clock = *clock; else self_.clock.join(*clock); }"),
    # installer.cc: intents_.is_logged(held, ...)
    ("delete_without_intent", "src/replica/write/applier.cc", "tables.begin_copy(changes, key, offer,",
     "if (!BUG || effect.after) tables.begin_copy(changes, key, offer,"),
    # write_path.cc: has_own_mode || roster.of(voter->name()).is_counted
    ("uncounted_store_acknowledges", "src/group/commit_tracker.cc", "if (!seat.is_counted) continue;",
     "if (!BUG && !seat.is_counted) continue;"),
    # replica_set.cc: epoch >= roles_.epoch
    ("epoch_goes_back", "src/primary/role/primary_role.cc", "if (state.epoch == 0 ||",
     "if (!BUG || state.epoch == 0 || state.epoch == state_.epoch) if (state.epoch == 0 ||"),
    # primary_role.cc: after.lease == 0 && after.successor.empty()
    ("lease_outlives_its_epoch", "src/coordination/coordinator.cc", "lease = 0;", "if (!BUG) lease = 0;"),
]
MUTANTS += SWARM_MUTANTS + VIOLATIONS
# The swarm simulation must find these mutants in plans that have the given ingredients.
SWARM_SEARCHES = {
    "heartbeats_unheard": "cut_from_nodes,primary_lost",
    "reads_return_uncommitted": "cut_off,mid_request",
    "any_target_is_fresh": "distance",
    "older_state_believed": "cut_off",
    "unknown_called_refused": "store_away,mid_request",
    "incomplete_target_promoted": "joining,kill",
    "gateway_failure_is_no_such_key": "cut_off",
    "gateway_if_match_not_atomic": "conditions,distance",
}
# Random runs find these mutants late or never, so each has a test: (program, name of the test).
DIRECTED_TESTS = {
    "serves_without_lease": ("fencing_test", "no_two_nodes_serve_at_once"),
    "followed_for_ever": ("fencing_test", "no_two_nodes_serve_at_once"),
    "lease_not_awaited": ("fencing_test", "no_two_nodes_serve_at_once"),
    "silence_proves_death": ("fencing_test", "no_two_nodes_serve_at_once"),
    "needs_etcd_to_go_on": ("fencing_test", "no_write_fails_while_etcd_is_away_or_emptied"),
    "stops_without_handing_over": ("fencing_test", "no_write_fails_during_a_switchover_or_a_stop"),
    "death_never_proven": ("fencing_test", "writes_resume_in_both_other_regions_within_two_seconds"),
    "forwarded_write_unfenced": ("fencing_test", "a_write_that_arrives_after_its_deadline_is_rejected"),
    "revoked_lease_trusted": ("fencing_test", "a_primary_behind_a_rejecting_firewall_serves_no_stale_read"),
    "new_primary_reads_alone": ("fencing_test", "a_new_primary_does_not_hide_a_commit_that_only_another_target_holds"),
    "feeds_taken_for_read": ("primary_test", "a_refused_write_does_not_delete_a_key_that_the_new_primary_has_yet_to_copy"),
    "at_risk_not_named": ("primary_test", "a_failover_lists_writes_at_risk_and_later_sets_them_aside"),
    "lost_node_called_exact": ("primary_test", "a_failover_counts_a_large_backlog_instead_of_checking_each_key"),
    "sibling_acknowledges": ("locations_test", "only_a_forced_failover_promotes_the_sibling"),
    "failover_waits_for_sibling": ("locations_test", "the_group_survives_the_loss_of_each_node_in_turn"),
    "unsealed_dump_is_current": ("catalog_check_test", "a_process_that_kept_its_disk_unseals_the_stores"),
    "lost_object_is_deleted": ("catalog_check_test", "an_object_that_an_async_primary_has_lost_is_restored"),
    "one_look_suffices": ("replica_test", "a_store_is_incomplete_while_external_deletes_continue"),
    "restored_without_stamps_is_new": ("replica_test", "deletes_persist_when_a_store_is_restored_without_metadata"),
    "repair_acknowledges": ("group_test", "restoring_an_older_version_does_not_acknowledge_a_lost_write"),
    "timeout_makes_hole": ("primary_test", "timeouts_and_throttling_make_no_holes"),
    "hole_only_in_catalog": ("primary_test", "a_hole_survives_a_restart_and_the_loss_of_data_dir"),
    "version_not_stashed": ("local_reads_test", "keep_a_delete_marker_and_the_version_below_it"),
    "hole_acknowledges": ("primary_test", "without_degrade_a_hole_acknowledges_no_part"),
    "hole_for_undecided_put": ("primary_test", "without_degrade_a_refused_write_is_undone"),
    "read_returns_undone_put": ("primary_test", "concurrent_requests_never_see_a_write_that_is_undone"),
    "refused_delete_collected": ("primary_test", "a_refused_delete_keeps_its_tombstone_until_the_object_is_gone"),
    "condition_of_one_store": ("group_test", "only_one_conditional_write_of_a_version_wins"),
    "conditions_side_by_side": ("group_test", "only_one_conditional_write_of_a_version_wins"),
    "condition_fails_on_uncommitted": ("primary_test", "a_condition_does_not_fail_because_of_an_uncommitted_write"),
    "inherited_not_rewritten": ("primary_test", "a_returning_primary_does_not_replace_a_version_that_was_read"),
    "writes_pass_the_gate": ("primary_test", "a_write_that_arrives_during_a_switchover_waits_for_the_new_primary"),
    "new_primary_replaces_too_little": ("primary_test", "overwriting_a_version_that_the_new_primary_lacks_is_no_conflict"),
    "unknown_is_absent": ("primary_test", "a_new_region_never_reports_an_uncopied_key_as_absent"),
    "lagging_target_stays_in_sync": ("scripted_test", "a_site_that_has_missed_over_a_minute_of_writes_does_not_promote_itself"),
    "upload_counts_as_lag": ("primary_test", "an_unacknowledged_upload_does_not_block_a_failover"),
    "candidate_unproven": ("scripted_test", "both_sites_report_that_the_candidate_cannot_write"),
    "downloads_unprobed": ("primary_test", "a_primary_that_fails_all_downloads_is_replaced"),
    "needed_target_removed": ("primary_test", "a_target_is_removed_only_when_its_replacement_could_take_over"),
    "candidate_detached": ("scripted_test", "is_not_dropped_while_it_is_being_promoted"),
    "lease_never_grows": ("scripted_test", "delays_no_request_once_the_lost_target_is_behind"),
    "lease_never_shrinks": ("scripted_test", "the_lease_is_short_again_when_the_heartbeats_resume"),
    "lease_period_unrecorded": ("scripted_test", "a_successor_waits_for_the_long_lease"),
    "others_not_asked_at_start": ("fencing_test", "a_primary_that_was_replaced_while_it_was_down_does_not_serve"),
    "lost_forward_fails_early": ("fencing_test", "a_write_without_a_response_fails_only_after_its_deadline"),
    "lost_request_fails_early": ("fencing_test", "a_request_without_a_response_fails_only_after_its_permit_has_expired"),
    "earlier_epoch_acknowledged": ("fencing_test", "a_target_acknowledges_no_earlier_epoch_even_after_a_restart_in_isolation"),
    "cut_deletes_at_once": ("primary_test", "deletes_and_overwrites_wait_for_the_data"),
    "cut_overwrites_at_once": ("primary_test", "deletes_and_overwrites_wait_for_the_data"),
    "cut_sealed_early": ("primary_test", "a_failover_sets_an_incomplete_cut_aside"),
    "cut_not_recorded": ("primary_test", "a_store_without_its_catalog_finishes_a_sealed_cut"),
    "cut_segments_ignored": ("primary_test", "a_store_without_its_catalog_finishes_a_cut_with_several_segments"),
    "keeper_keeps_nothing": ("primary_test", "a_key_that_is_rewritten_constantly_does_not_stop_the_cuts"),
    "keeper_stores_nothing": ("primary_test", "a_large_replaced_body_is_kept_in_the_store_until_its_cut_is_complete"),
    "landing_keeps_keys_ahead": ("primary_test", "a_failover_sets_an_incomplete_cut_aside"),
    "landing_skips_sealed_cut": ("primary_test", "a_store_without_its_catalog_finishes_a_sealed_cut"),
    "landing_without_donor": ("primary_test", "a_new_primary_takes_the_newer_cut_of_another_target"),
    "landing_ignores_stamps": ("primary_test", "a_store_without_its_catalog_keeps_the_additions_of_unrecorded_cuts"),
    "torn_store_promoted": ("primary_test", "only_an_operator_promotes_a_torn_store"),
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
    return None if file.startswith(("src/primary/", "src/gateway/", "src/objects/")) else "primaries"


def found_by_test(name):
    program, test = DIRECTED_TESTS[name]
    command = [path_of(program), f"--gtest_filter=*.{test}:*.{test}/*"]
    if execute(command).returncode != 0:
        sys.exit(f"{name}: {test} fails without the mutant")
    return f"{program}, {test}" if execute(command, name).returncode != 0 else None


def found_by_assertion(name):
    for seed in seeds():
        command = [path_of("godwit_swarm"), "--seed", str(seed)]
        if assertion := failed_assertion(execute(command, name)):
            if unplanted := failed_assertion(execute(command)):
                sys.exit(f"{name}: swarm seed {seed} aborts without the mutant: {unplanted}")
            return f"swarm seed {seed}, {assertion}"
    return None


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
    if kind == "primaries" and execute(["tests/model/run.sh", path_of("catalog_trace"), "200"], name).returncode != 0:
        return "histories of the model"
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
    if any(name == each for each, *_ in VIOLATIONS):
        return found_by_assertion, ["godwit_swarm"]
    if name in SWARM_SEARCHES or any(name == each for each, *_ in SWARM_MUTANTS):
        return found_by_swarm, ["godwit_swarm"]
    return found_by_scenarios, ["godwit_sim", "catalog_trace"]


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
