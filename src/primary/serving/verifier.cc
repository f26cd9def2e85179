#include "primary/serving/verifier.h"

#include <fmt/core.h>

#include <unordered_set>

#include "group/scanner.h"
#include "replica/resuming_body.h"
#include "store/objects.h"
#include "transfer/block_checksums.h"
#include "transfer/bodies.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

using format::Row;

enum class Verdict : std::uint8_t {
  same,
  unproven,
  in_flight,
  missing,
  extra,
  replaced,  ///< by another program
  damaged,
  disputed  ///< Two copies without checksums differ, so either may be the damaged one.
};

constexpr std::array kOlderTables{format::VERSION, format::RETAINED, format::REVIEW,
                                  format::SIBLING};

/// The hashes of the names of a store's spares.
using SpareNames = std::unordered_set<std::size_t>;

std::size_t hash_of(const std::string& name) { return std::hash<std::string>()(name); }

Task<SpareNames> list_spares(const Context& context, Store& store) {
  SpareNames names;
  for (const auto listing = store.list({.prefix = std::string(kSpareKeys)});;) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return names;
    for (const ListEntry& spare : page) names.insert(hash_of(spare.key));
  }
}

class Verifier {
 public:
  Verifier(const Context& context, ReplicaSet& stores, Member& store, const Comparison& comparison)
      : context_(context),
        stores_(stores),
        primary_(stores.local()),
        store_(store),
        comparison_(comparison),
        options_(comparison.options) {}

  asio::awaitable<RepairReport> finish(Task<void> work) {
    const MonoTime begun = context_.world().mono_now();
    const Result<void> ended = co_await std::move(work);
    report_.found.target = store_.name();
    report_.found.duration = context_.world().mono_now() - begun;
    if (!ended) report_.error = report_.found.error = ended.error();
    if (ended && options_.progress) options_.progress({report_.found.total, report_.found.total});
    co_return report_;
  }

  Task<void> compare() {
    constexpr std::size_t kConcurrentKeys = 16;
    if (&store_ != &primary_) GODWIT_CO_CHECK(co_await list_primary());
    for (NameWalk walk(store_.store(), primary_.replica()->catalog(), options_.prefix);;) {
      GODWIT_CO_TRY(const std::vector<NameWalk::Name> names, co_await walk.next(context_));
      if (names.empty()) break;
      const auto visit = [&](std::size_t i) { return visit_name(names[i]); };
      GODWIT_CO_CHECK(
          co_await for_each_index(context_.world(), names.size(), kConcurrentKeys, visit));
      if (options_.progress) options_.progress({report_.found.total});
    }
    if (&store_ != &primary_) GODWIT_CO_CHECK(co_await check_older_versions(primary_));
    GODWIT_CO_CHECK(co_await check_older_versions(store_));
    for (const std::string& key : unmanaged_) GODWIT_CO_CHECK(co_await visit_unmanaged(key));
    // A repair of the primary imports the other programs' writes there.
    if (comparison_.repairs && suspects_.size() + unmanaged_.size() > 0)
      GODWIT_CO_CHECK(co_await stores_.catch_up(context_, store_));
    co_return co_await remove_extras();
  }

  Task<void> read_everything() {
    GODWIT_CO_CHECK(co_await read_table(store_, format::OBJECT, nullptr));
    for (const format::Table table : kOlderTables)
      GODWIT_CO_CHECK(co_await read_table(store_, table, nullptr));
    co_return Result<void>();
  }

 private:
  using Judge = std::function<Task<Verdict>()>;

  /// Finds the names at the primary that another program has changed.
  Task<void> list_primary() {
    Replica& primary = *primary_.replica();
    for (NameWalk walk(primary_.store(), primary.catalog(), options_.prefix);;) {
      GODWIT_CO_TRY(std::vector<NameWalk::Name> names, co_await walk.next(context_));
      if (names.empty()) co_return Result<void>();
      GODWIT_CO_TRY(names,
                    co_await select_unexpected(context_, primary.catalog(), std::move(names)));
      for (const auto& [key, object, row] : names) {
        // The status already shows a refused key, but not that its body may be unreadable.
        const auto& refusals = primary.installer().refusals();
        const auto refusal = refusals.find(key);
        if (refusal != refusals.end() &&
            !(row && refusal->second.error.code() == Code::permission_denied))
          continue;
        if (!row) unmanaged_.push_back(key);
        if (row && !(object && object->etag.empty())) suspects_.insert(key);
      }
    }
  }

  /// Another program's object at the primary is missing at the target. A repair imports the object.
  Task<void> visit_unmanaged(const std::string& key) {
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context_, primary_.store(), key));
    const RowKey name{.key = key};
    GODWIT_CO_TRY(const bool has_moved, co_await is_in_flight(primary_, name, std::nullopt));
    // An upload may be staged under its key's name.
    if (!object || has_moved ||
        is_body_id_of(body_id_of(*object), primary_.options().replica.group, key))
      co_return Result<void>();
    ++report_.found.total;
    ++report_.found.primary_count;
    ++report_.found.missing;
    godwit::Finding finding{store_.name(), FindingKind::missing, key};
    if (comparison_.sink) GODWIT_CO_CHECK(co_await comparison_.sink(std::move(finding)));
    if (!comparison_.repairs) co_return Result<void>();
    const auto change = co_await primary_.replica()->installer().inspect(context_, key);
    ++(change ? report_.repaired : report_.failed);
    co_return context_.check();
  }

  Task<void> visit_name(const NameWalk::Name& name) {
    report_.found.primary_count += name.row ? 1 : 0;
    report_.found.target_count += name.object ? 1 : 0;
    Result<Verdict> verdict = co_await judge_name(name);
    // A damaged copy at the primary matters as much.
    if (verdict == Verdict::same &&
        (options_.level == VerifyLevel::content || suspects_.contains(name.key))) {
      const Judge read = [&] { return judge_bytes(primary_, *name.row); };
      if (Result<Verdict> own = co_await read(); own != Verdict::same && own != Verdict::unproven)
        co_return co_await conclude(primary_, name.key, name.row, std::move(own));
    }
    co_return co_await conclude(store_, name.key, name.row, std::move(verdict));
  }

  /// Reads the older versions at the level `content`, and otherwise only lists the spares.
  Task<void> check_older_versions(Member& member) {
    std::optional<SpareNames> listed;
    if (options_.level != VerifyLevel::content) {
      GODWIT_CO_TRY(listed, co_await list_spares(context_, member.store()));
    }
    const auto* const names = listed ? &*listed : nullptr;
    for (const format::Table table : kOlderTables)
      GODWIT_CO_CHECK(co_await read_table(member, table, names));
    co_return Result<void>();
  }

  /// Reads the bodies of `table`, or with `listed`, only the bodies with unlisted spares.
  Task<void> read_table(Member& member, format::Table table, const SpareNames* listed) {
    constexpr std::size_t kPageSize = 1000;
    for (RowKey after{table, ""};;) {
      GODWIT_CO_TRY(const std::vector<Row> rows, co_await primary_.replica()->catalog().scan(
                                                     context_, options_.prefix, after, kPageSize));
      if (rows.empty()) co_return Result<void>();
      after = RowKey::of(rows.back());
      for (const Row& row : rows) {
        if (listed != nullptr) {
          GODWIT_CO_TRY(const auto body,
                        co_await member.replica()->catalog().locate(context_, row.body().id()));
          if (!body || !body->has_spare_object() || listed->contains(hash_of(body->spare_object())))
            continue;
        } else if (row.body().block_checksums().empty()) {
          continue;
        }
        Result<Verdict> verdict = co_await judge_bytes(member, row);
        // Each version counts once, for the target.
        const bool is_counted = listed == nullptr && &member == &store_;
        if (is_counted || !verdict || *verdict > Verdict::in_flight)
          GODWIT_CO_CHECK(co_await conclude(member, row.key(), row, std::move(verdict)));
      }
    }
  }

  Task<Verdict> judge_name(const NameWalk::Name& name) {
    if (!name.row) co_return Verdict::extra;
    const format::Body& content = name.row->body();
    GODWIT_CO_TRY(const auto body,
                  co_await store_.replica()->catalog().locate(context_, content.id()));
    // The store may have refused the name, and then has the body in a spare.
    if (!name.object || !body || !body->has_name())
      co_return co_await judge_bytes(store_, *name.row);
    if (name.object->size != content.size()) co_return Verdict::replaced;
    const bool has_etag = !name.object->etag.empty() && name.object->etag == body->store_etag();
    if (options_.level == VerifyLevel::listing && name.object->etag.empty())
      co_return Verdict::unproven;
    if (has_etag && options_.level != VerifyLevel::content) co_return Verdict::same;
    // The installer adopts an object whose ETag has changed, if the bytes are equal.
    GODWIT_CO_TRY(const Verdict verdict, co_await judge_bytes(store_, *name.row));
    co_return verdict == Verdict::missing ? Verdict::replaced : verdict;
  }

  /// Returns the checksums of the bytes that `member` has for `body`.
  Task<std::string> read(Member& member, const format::Body& body) {
    GODWIT_CO_TRY(const GetResult object,
                  co_await member.replica()->open_body(context_, body, std::nullopt,
                                                       Replica::OnDamage::only_fail));
    transfer::BlockChecksums checksums;
    transfer::BlockHashingBody hashed(*object.body, checksums);
    Bytes size = 0;
    const Result<void> ended = co_await transfer::read_through(hashed, size);
    report_.found.bytes_read += size;
    GODWIT_CO_CHECK(ended);
    co_return checksums.encode();
  }

  Task<Verdict> judge_bytes(Member& member, const Row& row) {
    const Result<std::string> own = co_await read(member, row.body());
    if (!own && own.error().code() == Code::not_found) co_return Verdict::missing;
    if (!own && is_damage(member.store(), own.error())) co_return Verdict::damaged;
    if (!own) co_return fail(own.error());
    if (!row.body().block_checksums().empty() || row.body().size() == 0) co_return Verdict::same;
    if (&member == &primary_) co_return Verdict::unproven;
    GODWIT_CO_TRY(const std::string wanted, co_await read(primary_, row.body()));
    co_return wanted == *own ? Verdict::same : Verdict::disputed;
  }

  /// Returns true if either store has moved on from `row`, or `member` has yet to install it.
  Task<bool> is_in_flight(Member& member, const RowKey& key, const OptionalRow& row) {
    for (const Member* const each : {&primary_, &member}) {
      GODWIT_CO_TRY(const OptionalRow now, co_await each->replica()->catalog().find(context_, key));
      if (now.has_value() != row.has_value() || (now && now->body().id() != row->body().id()))
        co_return true;
    }
    co_return member.replica()->installer().is_busy_with(key.key);
  }

  /// Counts and reports the verdict on one row or name, and repairs a difference.
  Task<void> conclude(Member& member, const std::string& key, const OptionalRow& row,
                      Result<Verdict> verdict) {
    GODWIT_CO_CHECK(context_.check());
    if (!verdict || *verdict > Verdict::in_flight) {
      const RowKey name = row ? RowKey::of(*row) : RowKey{.key = key};
      GODWIT_CO_TRY(bool has_moved, co_await is_in_flight(member, name, row));
      if (!has_moved && verdict == Verdict::extra) {
        // The install of a delete may have ended since the listing.
        const auto object = co_await member.store().head(context_, key);
        GODWIT_CO_TRY(has_moved, co_await is_in_flight(member, name, row));
        has_moved |= replica::is_not_found(object);
      }
      if (has_moved) verdict = Verdict::in_flight;
    }
    VerifyReport& found = report_.found;
    const std::array counts{&found.same,  &found.unproven,  &found.in_flight, &found.missing,
                            &found.extra, &found.different, &found.different, &found.different};
    ++found.total;
    ++*(verdict ? counts.at(std::to_underlying(*verdict)) : &found.unreadable);
    if (verdict && *verdict <= Verdict::in_flight) co_return Result<void>();

    godwit::Finding finding{store_.name(),
                            verdict ? FindingKind::different : FindingKind::unreadable, key};
    if (verdict == Verdict::missing) finding.kind = FindingKind::missing;
    if (verdict == Verdict::extra) finding.kind = FindingKind::extra;
    if (!verdict) finding.error = verdict.error();
    if (comparison_.sink) GODWIT_CO_CHECK(co_await comparison_.sink(std::move(finding)));
    if (!comparison_.repairs) co_return Result<void>();
    if (verdict == Verdict::extra) {
      extras_.push_back(key);
    } else {
      Result<bool> is_repaired = false;
      if (verdict && verdict != Verdict::disputed)
        is_repaired = co_await repair(member, *row, *verdict);
      ++(is_repaired == true ? report_.repaired : report_.failed);
    }
    co_return context_.check();
  }

  /// Returns true if `member` now has the body of `row`.
  Task<bool> repair(Member& member, const Row& row, Verdict verdict) {
    Replica& replica = *member.replica();
    GODWIT_CO_TRY(const auto body, co_await replica.catalog().locate(context_, row.body().id()));
    if (!body) co_return false;
    verdict == Verdict::damaged ? replica.installer().repair(*body, comparison_.kind)
                                : replica.installer().suspect(*body);
    GODWIT_CO_CHECK(co_await replica.installer().wait_until_done(context_, row.key()));
    GODWIT_CO_TRY(const Verdict after, co_await judge_bytes(member, row));
    if (after <= Verdict::unproven) co_return true;
    co_return co_await is_in_flight(member, RowKey::of(row), row);
  }

  /// So many extra objects that they are most of the target suggest that the primary has lost data.
  Task<void> remove_extras() {
    const std::uint64_t limit = options_.max_delete.value_or(report_.found.target_count / 2);
    if (options_.extra == Extra::keep || extras_.size() > limit)
      report_.unchanged += extras_.size();
    if (options_.extra == Extra::keep) co_return Result<void>();
    if (extras_.size() > limit) {
      const std::string message = fmt::format(
          "nothing was removed: {} of the {} objects of '{}' would be deleted, but the limit is {}",
          extras_.size(), report_.found.target_count, store_.name(), limit);
      report_.error =
          Error(Code::limit_exceeded, message)
              .with_hint(fmt::format(
                  "to delete these objects, run `godwit jobs repair {} --delete --max-delete {}`",
                  store_.name(), extras_.size()));
      co_return Result<void>();
    }
    Installer& installer = store_.replica()->installer();
    const std::shared_ptr<void> expected = store_.replica()->importer().expect_extras(extras_);
    for (const std::string& key : extras_) installer.doubt(key);
    for (const std::string& key : extras_) {
      GODWIT_CO_CHECK(co_await installer.wait_until_done(context_, key));
      ++(installer.refusals().contains(key) ? report_.failed : report_.repaired);
    }
    co_return Result<void>();
  }

  const Context& context_;
  ReplicaSet& stores_;
  Member& primary_;
  Member& store_;
  const Comparison& comparison_;
  const RepairOptions& options_;
  RepairReport report_;
  std::vector<std::string> extras_;
  std::set<std::string> suspects_;  ///< keys whose objects at the primary differ from their rows
  std::vector<std::string> unmanaged_;  ///< objects at the primary without a row
};

/// Returns the differences that are known after `report`. A comparison clears only the differences
/// that the comparison could have found.
format::Differences remaining(const format::Differences& last, const Comparison& comparison,
                              const RepairReport& report) {
  const VerifyReport& found = report.found;
  const bool reads_content = comparison.options.level == VerifyLevel::content;
  format::Differences next;
  next.set_is_repair(comparison.repairs);
  next.set_compared(found.total);
  next.set_differ(comparison.repairs ? report.failed : found.findings() - found.extra);
  next.set_extra(comparison.repairs ? report.unchanged : found.extra);
  next.set_needs_content(reads_content && next.differ() > 0 &&
                         found.different + found.unreadable > 0);
  std::string prefix = comparison.options.prefix;
  const bool covers_last = !report.error && (reads_content || !last.needs_content()) &&
                           last.prefix().starts_with(prefix);
  if (last.differ() + last.extra() > 0 && !covers_last) {
    next.set_differ(std::max(next.differ(), last.differ()));
    next.set_extra(std::max(next.extra(), last.extra()));
    next.set_needs_content(next.needs_content() || last.needs_content());
    prefix.erase(std::ranges::mismatch(prefix, last.prefix()).in1, prefix.end());
  }
  next.set_prefix(std::move(prefix));
  return next;
}

}  // namespace

asio::awaitable<RepairReport> compare_target(const Context& context, ReplicaSet& stores,
                                             Member& target, const Comparison& comparison) {
  Verifier verifier(context, stores, target, comparison);
  RepairReport report = co_await verifier.finish(verifier.compare());
  if (report.error && report.found.findings() == 0) co_return report;
  Journal& journal = target.replica()->journal();
  format::Notes change;
  *change.mutable_last_comparison() =
      remaining(journal.notes().last_comparison(), comparison, report);
  change.mutable_last_comparison()->set_found(
      context.world().wall_now().time_since_epoch().count());
  if (const Result<Place> noted = journal.note(change); !noted) report.error = noted.error();
  co_return report;
}

asio::awaitable<RepairReport> scrub(const Context& context, ReplicaSet& stores, Member& member) {
  const Comparison everything{.repairs = true, .kind = Installer::Repair::automatic};
  Verifier verifier(context, stores, member, everything);
  co_return co_await verifier.finish(verifier.read_everything());
}

}  // namespace godwit::log
