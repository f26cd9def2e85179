#!/usr/bin/env python3
"""Checks that the simulator detects planted bugs (mutants).

    tests/sim/mutants.py [NAME]...   runs the named mutants, such as no_intent, or all mutants
    tests/sim/mutants.py --check     only checks that each mutant still applies to the working tree

All mutants are compiled into one build, and an environment variable enables one at a time. The
catalog model's histories and the simulation then run until a check fails, for at most $LIMIT
seconds (600) per mutant.

The build uses a clone of the last commit, which is kept in build/mutants. The nightly workflow runs
the mutants.
"""
import itertools
import os
import subprocess
import sys
import textwrap
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CLONE = os.path.join(ROOT, "build", "mutants")
RULES, STATE = "src/catalog/rules.cc", "src/catalog/tables.cc"
INTENTS, FOLLOWER = "src/replica/intent_log.cc", "src/group/follower.cc"
RECONCILE, CLASSIFY = "src/replica/reconciler.cc", "src/replica/classify.cc"
APPLIER, INSTALLER = "src/replica/applier.cc", "src/replica/installer.cc"
IDENTITY, FETCHER = "src/replica/identity.cc", "src/replica/fetcher.cc"
STARTUP, WRITES = "src/group/startup_check.cc", "src/group/write_path.cc"
VERSIONS, CATCH_UP = "src/replica/history.cc", "src/group/catch_up.cc"
QUORUM, VERIFIER = "src/group/quorum.cc", "src/replica/store_trust.cc"
LEASE, TAKEOVER, ROLE, LOCATOR, WRITE_ROUTER, READS, MOVES = OF_PRIMARY = [f"src/primary/{name}.cc" for name in (
    "multi_node_lease", "takeover", "primary_role", "primary_locator", "write_router", "read_router", "primary_mover")]
FENCE, FORWARDER, FACADE = [f"src/primary/{name}.cc" for name in ("write_fence", "write_forwarder", "primary_replica")]
OF_PRIMARY += [FENCE, FORWARDER, FACADE]
GATE, INHERITED = "src/primary/commit_gate.cc", "src/primary/inherited_versions.cc"
OF_PRIMARY += [GATE, INHERITED]
TREE, UPLOADS, LISTING, RECORDS, UNFLUSHED, FILES = [f"src/store/file/file_{name}.cc" for name in (
    "tree", "uploads", "listing", "records", "unflushed", "store")]
EXTRAS, GC, PARTS, VERIFY = [f"src/transfer/{name}.cc" for name in ("extras", "gc", "parts_copy", "verify")]

# Each row is (name, file, original text, replacement). The original text must occur exactly once in
# the file. In the replacement, BUG is true while this mutant is enabled. Rows with the same name
# form one mutant.
MUTANTS = [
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
    ("no_safety_copy", "src/replica/safety_copies.cc", "if (stamp && stamp->dot == version.dot)",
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
    ("former_primary_is_no_source", "src/replica/replica_core.h", "(options.is_configured_primary &&",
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
    ("repair_acknowledges", "src/replica/push.cc", "if (holding == Holding::version ||",
     "if (BUG || holding == Holding::version ||"),
    ("pushed_body_of_another_write", "src/replica/push.cc", "std::ranges::find(listed->second, dot, &Push::write);",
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
    ("replaced_is_not_kept", "src/replica/replica_core.h", "return options.keep_versions > Duration::zero() &&",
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
    ("lost_forward_fails_early", "src/primary/request_forwarder.cc", "return sent.granted.epoch != role_.epoch();",
     "return BUG || sent.granted.epoch != role_.epoch();"),
    ("lost_forward_fails_early", FORWARDER, "return role_.epoch() != epoch;", "return BUG || role_.epoch() != epoch;"),
    ("earlier_epoch_acknowledged", FACADE, "if (epoch >= role_.epoch())", "if (BUG || epoch >= role_.epoch())"),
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
    ("put_claims_to_be_synced", TREE, "staged.synced};\n  if (worth_keeping", "BUG || staged.synced};\n  if (worth_keeping"),
    ("put_claims_to_be_synced", TREE, "staged.synced};\n  if (!worth_keeping", "BUG || staged.synced};\n  if (!worth_keeping"),
    ("sidecar_forgotten_at_once", TREE, "tree.options().fsync != Fsync::batch ||", "BUG || tree.options().fsync != Fsync::batch ||"),
    ("time_not_kept", TREE, "if (options.modified) GODWIT_CHECK(staged.file->set_modified(",
     "if (!BUG && options.modified) GODWIT_CHECK(staged.file->set_modified("),
    ("time_not_kept", TREE, "if (worth_keeping(record) && options.modified)", "if (!BUG && worth_keeping(record) && options.modified)"),
    ("sidecar_of_any_version", RECORDS, "return of_this_version ?", "return BUG || of_this_version ?"),
    ("sidecar_of_any_version", RECORDS, "as_bytes(key))), inode);", "as_bytes(key))), BUG ? 0 : inode);"),
    ("change_not_seen", FILES, "if (now->size <= object_->stat.size) co_return changed();",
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
    ("gateway_failure_is_no_such_key", "src/gateway/version_calls.cc",
     "if (error.code() != Code::not_found)", "if (!BUG && error.code() != Code::not_found)"),
    ("gateway_if_match_not_atomic", "src/gateway/conditions.cc", "co_return Expected{current->version};",
     "if (BUG) co_return std::nullopt; co_return Expected{current->version};"),
]
# The swarm simulation must find these mutants, with features that break no rule without a mutant.
SWARM_FEATURES = "versions,locks,tags,conditions,lifecycle,access_keys,policies,multipart,encryption,events,buckets,locations"
HISTORY, LOCKS = "src/replica/versioned_write.cc", "src/replica/versioning.cc"
SWARM_MUTANTS = [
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
    ("event_ignores_next_record", "src/primary/primary_outbox.cc", "if (!next) {", "if (BUG || !next) {"),
    ("event_record_not_kept", "src/primary/primary_outbox.cc", "if (is_open || records_.may_miss_writes())",
     "if (!BUG && (is_open || records_.may_miss_writes()))"),
    ("changed_tags_unread", "src/replica/version_attributes.cc", "if (!value) co_return stored;",
     "if (BUG || !value) co_return stored;"),
    ("settings_never_refreshed", "src/objects/record_folder.cc", "if (!is_same || !requests_.empty()) set(",
     "if (!BUG && (!is_same || !requests_.empty())) set("),
    ("located_bucket_served_at_home", "src/objects/buckets.cc", "if (!pointer_of(name).empty()) co_return",
     "if (!BUG && !pointer_of(name).empty()) co_return"),
    ("spare_holds_read_lease", "src/primary/members.cc", "targets.size() <= wanted();", "(BUG || targets.size() <= wanted());"),
    ("leased_read_is_uncommitted", "src/primary/local_reads.cc", "if (state.position > committed)",
     "if (!BUG && state.position > committed)"),
]
MUTANTS += SWARM_MUTANTS
NAMES = list(dict.fromkeys(name for name, *_ in MUTANTS))
SWITCH = """#pragma once
#pragma clang diagnostic ignored "-Wmisleading-indentation"
#include <cstdlib>
inline bool mutant(int number) {
  static const char* const chosen = std::getenv("MUTANT");
  return chosen != nullptr && std::atoi(chosen) == number;
}
"""


def run(*command, **options):
    return subprocess.run(command, check=True, cwd=CLONE, **options)


def mutate(root):
    """Returns the mutated text of each file. Exits if a row no longer matches the source."""
    texts, stale = {}, []
    for name, file, old, new in MUTANTS:
        if file not in texts:
            with open(os.path.join(root, file), encoding="utf-8") as source:
                texts[file] = '#include "base/mutant.h"\n' + source.read()
        if texts[file].count(old) != 1:
            stale.append(f"{name}: {file} has changed; this text must occur exactly once: {old}")
        texts[file] = texts[file].replace(old, new.replace("BUG", f"mutant({NAMES.index(name)})"))
    if stale:
        sys.exit("\n".join(stale))
    return {**texts, "src/base/mutant.h": SWITCH}


def build():
    os.makedirs(CLONE, exist_ok=True)
    if not os.path.isdir(CLONE + "/.git"):
        run("git", "clone", "-q", ROOT, ".")
    run("git", "fetch", "-q", "origin", "HEAD")
    run("git", "checkout", "-q", "--force", "--detach", "FETCH_HEAD")
    for file, text in mutate(CLONE).items():
        with open(os.path.join(CLONE, file), "w", encoding="utf-8") as out:
            out.write(text)
    run("cmake", "--preset", "release", "-DGODWIT_TESTS=ON", stdout=subprocess.DEVNULL)
    run("ninja", "-C", "build/release", "godwit_sim", "godwit_swarm", "catalog_trace", stdout=subprocess.DEVNULL)


def kind_of(scenario):
    kind = scenario.partition("_")[0].replace("safety", "failover")
    return kind if kind in ("failover", "primaries") else "mover"


def kind_that_finds(name):
    file = next(file for each, file, *_ in MUTANTS if each == name)
    if file.startswith(("src/store/", "src/transfer/")):
        return "mover"
    return "failover" if file in OF_PRIMARY or file.startswith(("src/gateway/", "src/objects/")) else "primaries"


def found_by_swarm(limit, options):
    begun = time.monotonic()
    for seed in itertools.count(1):
        done = subprocess.run(["timeout", str(limit), "build/release/tests/sim/swarm/godwit_swarm", "--seed", str(seed),
                               "--only", SWARM_FEATURES], **options)
        if done.returncode != 0:
            line = next((each for each in done.stdout.splitlines() if each.startswith("violation")), "the simulator crashed or hung")
            return f"{time.monotonic() - begun:.0f} s, swarm seed {seed}, {line}"
        if time.monotonic() - begun > limit:
            return None


def found(name, limit):
    """Runs a mutant for about `limit` seconds.

    Returns the elapsed time and the failure that exposed the mutant, or None if it survived.
    """
    kind = kind_that_finds(name)
    scenarios = sorted(each for each in os.listdir(CLONE + "/tests/sim/scenarios") if kind_of(each) == kind)
    # Most mutants fail in the first seeds of some scenario, so reach every scenario early.
    begun, first, seeds = time.monotonic(), 1, 1 if kind == "failover" else 4
    options = {"cwd": CLONE, "env": {**os.environ, "MUTANT": str(NAMES.index(name))}, "capture_output": True, "text": True}
    if any(name == each for each, *_ in SWARM_MUTANTS):
        return found_by_swarm(limit, options)
    replay = ["tests/model/run.sh", "build/release/tests/model/catalog_trace", "200"]
    if kind == "primaries" and subprocess.run(replay, **options).returncode != 0:
        return f"{time.monotonic() - begun:.0f} s, histories of the model"
    while time.monotonic() - begun < limit:
        for scenario in scenarios:
            done = subprocess.run(
                ["timeout", str(limit), "build/release/tests/sim/godwit_sim", "--scenario", "tests/sim/scenarios/" + scenario,
                 "--seeds", str(first), str(first + seeds - 1)], **options)
            if done.returncode != 0:
                line = next((each for each in done.stdout.splitlines() if "seed" in each), " the simulator crashed or hung")
                return f"{time.monotonic() - begun:.0f} s, {scenario},{line}"
        first += seeds
    return None


def main():
    if sys.argv[1:] in (["-h"], ["--help"]):
        print(__doc__, textwrap.fill("Mutants: " + ", ".join(NAMES), 100), sep="\n")
        return
    if sys.argv[1:] == ["--check"]:
        mutate(ROOT)
        print(f"all {len(NAMES)} mutants fit")
        return
    wanted = sys.argv[1:] or NAMES
    for name in set(wanted) - set(NAMES):
        sys.exit(f"there is no mutant '{name}'")
    build()
    missed = 0
    for name in wanted:
        where = found(name, int(os.environ.get("LIMIT", "600")))
        missed += where is None
        print(f"{name}: {where or 'NOT FOUND'}", flush=True)
    sys.exit(1 if missed else 0)


if __name__ == "__main__":
    main()
