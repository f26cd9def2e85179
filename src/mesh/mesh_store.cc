#include "mesh/mesh_store.h"

#include <fmt/core.h>

#include "codec/codec.h"
#include "primary/local_set.h"
#include "replica/decide/attributes.h"
#include "replica/resuming_body.h"
#include "store/etag.h"
#include "transfer/bodies.h"
#include "transfer/verified_body.h"

namespace godwit::mesh {
namespace {

using namespace std::chrono_literals;
using format::Row;

const log::RowKey kProgressKey{format::PROGRESS, "progress"};
constexpr std::size_t kPageSize = 256;
constexpr Duration kSaveInterval = 30s;
constexpr Duration kPinTime = 10s;
/// A store that is restored from an older backup brings deleted keys back.
constexpr Duration kTombstoneLifetime = std::chrono::days(30);

Task<std::string> checksums_of(Task<GetResult> opening) {
  GODWIT_CO_TRY(const GetResult object, co_await std::move(opening));
  transfer::BlockChecksums checksums;
  transfer::BlockHashingBody hashed(*object.body, checksums);
  Bytes size = 0;
  GODWIT_CO_CHECK(co_await transfer::read_through(hashed, size));
  co_return checksums.encode();
}

Result<ChangePage> read_records(const log::CatalogRows& rows, const ChangeQuery& query) {
  std::vector<std::string> keys;
  GODWIT_CHECK(rows.walk(format::CAUSALITY, query.records, query.after.name, [&keys](Row& row) {
    keys.push_back(row.key());
    return kv::WalkStep{.stops = keys.size() == kPageSize};
  }));
  ChangePage page{.has_more = keys.size() == kPageSize};
  for (const std::string& key : keys) {
    page.end.name = log::RowKey{format::CAUSALITY, key}.name();
    GODWIT_TRY(page.keys.emplace_back(), read_versions(rows, key));
  }
  return page;
}

}  // namespace

Result<bool> is_complete(const log::Rows& rows) {
  GODWIT_TRY(const log::OptionalRow row, rows.find(kProgressKey));
  GODWIT_TRY(const Progress progress, codec::decode<Progress>(row ? row->value() : ""));
  return progress.may_vote;
}

/// Supplies the bodies that the store lacks.
class MeshStore::Others final : public log::OtherStores {
 public:
  explicit Others(MeshStore& self) : self_(self) {}

  Task<bool> can_refill(const Context& /*context*/) override {
    co_return std::ranges::any_of(self_.parts_.peers(), &Peer::is_available);
  }
  bool has_caught_up() const override { return false; }
  Task<void> add_review_item(const Context& /*context*/, const Row& /*item*/) override {
    co_return fail(Code::unavailable, "the store is being opened");
  }
  Task<GetResult> open(const Context& context, const format::Body& body,
                       const std::optional<ByteRange>& range) override {
    return open_at(context, body, range, nullptr);
  }

  /// Asks `first`, if any, and then the other stores. Only the error of `first` counts then.
  Task<GetResult> open_at(const Context& context, const format::Body& body,
                          std::optional<ByteRange> range, Peer* first) {
    std::vector<Peer*> stores = self_.parts_.peers();
    std::ranges::stable_partition(stores, [first](const Peer* store) { return store == first; });
    Result<GetResult> result = no_such_object();
    for (Peer* const store : stores) {
      if (store == &self_) continue;
      Result<GetResult> object = fail(Code::unavailable, "store '" + store->name() + "' is away");
      const bool is_full = store->fault() != nullptr && store->fault()->code() == Code::no_space;
      if (store == first || is_full || store->is_available())
        object = co_await store->open_body(context, body, range);
      if (object) co_return object;
      if (first != nullptr ? store == first : !replica::is_not_found(object))
        result = std::move(object);
    }
    co_return result;
  }

 private:
  MeshStore& self_;
};

/// One attempt to merge an offer.
class MeshStore::Merge {
 public:
  Merge(MeshStore& store, const Context& context, Peer& source, const KeyVersions& offer)
      : store_(store), context_(context), source_(source), offer_(offer) {}

  Task<void> run(IfMissing missing, const std::optional<std::string>* bytes) {
    GODWIT_CO_TRY(const auto leader, co_await store_.group_->stores().leader(context_));
    replica_ = leader->primary().replica();
    if (replica::kind_of(offer_.key).is_user_data)
      GODWIT_CO_CHECK(co_await replica_->importer().adopt_early(context_, offer_.key));
    // Every store offers the same versions, but one fetch suffices.
    std::optional<KeyLocks::Held> turn;
    if (bytes == nullptr || !*bytes) {
      GODWIT_CO_TRY(KeyLocks::Held held, co_await store_.fetching_.acquire(context_, offer_.key));
      turn.emplace(std::move(held));
    }
    GODWIT_CO_TRY(own_, co_await store_.read(context_, offer_.key));
    if (!is_news(offer_, own_)) co_return Result<void>();
    GODWIT_CO_CHECK(observe_times());
    if (missing == IfMissing::fail) GODWIT_CO_CHECK(co_await find_repetitions());
    const KeyVersions next = merged(own_, offer_, store_.rules_, fetched_);
    for (const Sibling& version : next.versions) {
      if (own_.lists(version.dot) || !version.row.has_body()) continue;
      // The installer may find another program's object under the key's name already.
      if (missing == IfMissing::leave_hole || !version.row.body().adopted_etag().empty()) {
        fetched_.missing.insert(version.row.body().id());
        fetched_.has_hole |= version.row.body().adopted_etag().empty();
        continue;
      }
      const bool is_sent = !turn && version.dot == offer_.versions.front().dot;
      auto* const sent = is_sent ? &**bytes : nullptr;
      GODWIT_CO_CHECK(co_await fetch(version.row, &version == &next.versions.front(), sent));
    }
    if (fetched_.has_hole && !own_.versions.empty()) {
      // Retaining a version without a body would only leave a dead letter.
      const std::string& id = own_.versions.front().row.body().id();
      GODWIT_CO_TRY(const auto body, co_await replica_->catalog().locate(context_, id));
      fetched_.has_hole = !body || !body->is_missing();
    }
    bool has_changed = false;
    const auto decision = [&](log::Draft& draft) {
      Result<void> decided = decide_merge(draft, store_.rules_, offer_, fetched_);
      has_changed = !draft.entry.rows().empty();
      return decided;
    };
    GODWIT_CO_CHECK(co_await replica_->write(context_, decision, std::move(bodies_)));
    if (has_changed && replica::kind_of(offer_.key).is_user_data) count(next);
    co_return Result<void>();
  }

 private:
  /// A write must have a later time than the versions that it replaces, but one wrong clock must
  /// not win every conflict.
  Result<void> observe_times() {
    const WallTime latest = store_.world_.wall_now() + store_.options_.max_clock_drift;
    for (const Sibling& version : offer_.versions) {
      const HybridTime time{version.row.time()};
      if (covers(own_.context, version.dot)) continue;
      if (time.wall() > latest && time.value > replica_->journal().received().time()) {
        return fail(Error(Code::precondition_failed,
                          fmt::format("a write of '{}' is from the future", version.dot.writer))
                        .with_hint("correct the clocks, or raise max_clock_drift"));
      }
      replica_->sequencer().raise_clock(time);
    }
    return {};
  }

  Task<std::string> read_checksums(const Sibling& version) {
    const format::Body& body = version.row.body();
    return checksums_of(own_.lists(version.dot)
                            ? replica_->open_body(context_, body, kWhole)
                            : store_.others_->open_at(context_, body, kWhole, &source_));
  }

  Task<void> find_repetitions() {
    const KeyVersions both = join(own_, offer_, store_.rules_.policy);
    for (const Sibling& copy : both.versions) {
      for (const Sibling& original : both.versions) {
        if (!may_repeat(copy, original) || own_.lists(copy.dot) == own_.lists(original.dot))
          continue;
        const std::string& etag = copy.row.attributes().etag();
        bool is_equal = ContentEtag::parse(etag) && etag == original.row.attributes().etag();
        if (!is_equal) {
          GODWIT_CO_TRY(const std::string one, co_await read_checksums(copy));
          GODWIT_CO_TRY(const std::string other, co_await read_checksums(original));
          is_equal = one == other;
        }
        if (is_equal) fetched_.repetitions.emplace_back(copy.dot, original.dot);
      }
    }
    co_return Result<void>();
  }

  Task<void> fetch(const Row& row, bool is_current, const std::string* sent) {
    const format::Body& body = row.body();
    ++store_.counts_.attempts;
    GetResult source{.info = {.size = body.size()}};
    if (sent != nullptr || body.size() == 0) {
      source.body = std::make_unique<MemoryBody>(sent != nullptr ? *sent : "");
      transfer::verify_whole(
          store_.world_, source,
          {.expected = {transfer::BlockChecksums::decode(body.block_checksums())}});
    } else {
      GODWIT_CO_TRY(source, co_await store_.others_->open_at(context_, body, kWhole, &source_));
    }
    const bool fits_one_put = body.size() <= replica_->store().capabilities().max_put_size;
    transfer::MeteredBody metered(*source.body, context_, store_.limiter_, store_.counts_.bytes);
    const transfer::Incoming incoming{.body = &metered,
                                      .size = body.size(),
                                      .s3_etag = true,
                                      .may_buffer = body.size() <= kMiB || !fits_one_put};
    GODWIT_CO_TRY(transfer::PrefetchedBody bytes, co_await transfer::prefetch_body(incoming));
    const Metadata metadata = log::metadata_of(row.attributes());
    const log::Destination to{row.key(), metadata, body.id(), is_current};
    GODWIT_CO_TRY(log::StagedBody staged, co_await replica_->stage(context_, to, bytes));
    staged.is_new = false;
    bodies_.push_back(std::move(staged));
    fetched_.staged.insert(body.id());
    co_return Result<void>();
  }

  void count(const KeyVersions& next) {
    ++store_.counts_.replicated;
    if (!next.versions.empty()) {
      const Duration age = store_.world_.wall_now() - log::modified_of(next.versions.front().row);
      store_.counts_.replication_time.add(std::max(age, Duration()));
    }
    store_.parts_.events.emit(
        {.type = EventType::write_replicated, .target = store_.name(), .key = offer_.key});
  }

  static constexpr std::optional<ByteRange> kWhole{};

  MeshStore& store_;
  const Context& context_;
  Peer& source_;
  const KeyVersions& offer_;
  log::Replica* replica_ = nullptr;
  KeyVersions own_;
  Fetched fetched_;
  std::vector<log::StagedBody> bodies_;
};

MeshStore::MeshStore(World& world, Parts parts, log::ReplicaSet::Setup setup, Options options)
    : world_(world),
      parts_(std::move(parts)),
      setup_(std::move(setup)),
      options_(std::move(options)),
      rules_{name(), setup_.options.replica.region, options_.policy,
             fmt::format("{}+{:08x}", name(), world.random() >> 32U)},
      others_(std::make_unique<Others>(*this)),
      next_sweep_(world.mono_now() + setup_.options.check_interval),
      fetching_(world),
      limiter_(world, setup_.options.bandwidth) {
  session_.cancel();
  setup_.options.replica.merged_stores = others_.get();
  setup_.options.replica.amend = [this](log::Draft& draft) { return track(draft, rules_); };
  options_.group.on_entry = std::bind_front(&MeshStore::observe, this);
  options_.group.on_epoch = std::bind_front(&MeshStore::restart, this);
}

MeshStore::~MeshStore() = default;

// Opening and closing.

asio::awaitable<void> MeshStore::run(Context context) {
  while (context.check()) {
    const Result<void> advanced = co_await advance(context);
    if (!context.check()) break;
    error_ = advanced || is_loaded_ ? std::nullopt : std::optional(advanced.error());
    if (is_loaded_) parts_.failures.record({"record the replication", name()}, advanced);
    parts_.on_change();
    if (advanced && is_loaded_ && fault() == nullptr && progress_.may_vote != saved_.may_vote)
      continue;
    if (is_loaded_ || error_) std::ignore = co_await is_due_.wait(context, world_.mono_now() + 2s);
  }
}

Task<void> MeshStore::advance(const Context& context) {
  if (!group_) {
    log::Catalog catalog(world_, setup_.database);
    GODWIT_CO_TRY(const log::Catalog::Progress cached, co_await catalog.progress(context));
    if (cached_.empty()) cached_ = cached.history;
    const auto make_set = [this](auto stores) {
      return std::make_unique<log::LocalSet>(world_, stores, options_.group.stores,
                                             parts_.failures);
    };
    GODWIT_CO_TRY(group_,
                  co_await log::PrimaryGroup::open(context, {setup_}, make_set, options_.group,
                                                   parts_.failures, parts_.events));
  }
  const MonoTime now = world_.mono_now();
  while (!pins_.empty() && pins_.front().first <= now) pins_.pop_front();
  // Asking for the leader opens the store again, once another process has closed it.
  if (group_->stores().local().is_displaced())
    std::ignore = co_await group_->stores().leader(context);
  if (!is_loaded_) co_return co_await load(context);
  if (fault() != nullptr) co_return Result<void>();
  if (now >= next_sweep_) GODWIT_CO_CHECK(co_await drop_tombstones(context));
  if (now >= next_save_ || progress_.may_vote != saved_.may_vote) co_return co_await save(context);
  co_return Result<void>();
}

/// The store may have been restored while another process had it.
void MeshStore::restart() {
  ++restarts_;
  is_loaded_ = false;
  session_.cancel();
  is_due_.notify_all();
}

/// Gives up the vote, because the store has lost a part of its log.
void MeshStore::doubt() {
  world_.mark("a store learns that it has lost changes");
  rules_.knows_own_writes = progress_.may_vote = is_complete = false;
  doubted_since_ = world_.mono_now();
  is_due_.notify_all();
}

Task<void> MeshStore::load(const Context& context) {
  const std::uint64_t restarts = restarts_;
  GODWIT_CO_TRY(const auto row, co_await replica().catalog().find(context, kProgressKey));
  GODWIT_CO_TRY(saved_, codec::decode<Progress>(row ? row->value() : ""));
  if (!saved_.is_tracked) GODWIT_CO_CHECK(co_await track_earlier_rows(context));
  progress_ = saved_;
  progress_.is_tracked = true;
  is_complete = progress_.may_vote;
  rules_.knows_own_writes = false;
  if (!replica().journal().received().reaches(std::exchange(cached_, {}))) doubt();
  for (const Peer* const reader : parts_.peers()) {
    const std::string& name = reader->name();
    if (reader != this)
      GODWIT_CO_CHECK(co_await count_backlog(context, name, progress_.read_by[name]));
  }
  is_loaded_ = restarts == restarts_;
  if (is_loaded_ && !is_paused()) session_ = CancelSource();
  doubted_since_ = world_.mono_now();
  next_save_ = doubted_since_ + kSaveInterval;
  swept_.clear();
  parts_.on_restart();
  co_return Result<void>();
}

Task<void> MeshStore::track_earlier_rows(const Context& context) {
  const std::string all_keys;
  for (const format::Table table : {format::OBJECT, format::RECORD, format::PART}) {
    for (log::RowKey after{table, ""};;) {
      GODWIT_CO_TRY(const auto rows,
                    co_await replica().catalog().scan(context, all_keys, after, kPageSize));
      if (rows.empty()) break;
      after = log::RowKey::of(rows.back());
      std::vector<std::string> keys;
      for (const Row& row : rows) keys.push_back(row.key());
      GODWIT_CO_CHECK(co_await track_keys(context, keys));
    }
  }
  co_return Result<void>();
}

Task<void> MeshStore::track_keys(const Context& context, std::span<const std::string> keys) {
  while (!keys.empty()) {
    const auto page = keys.first(std::min(keys.size(), kPageSize));
    GODWIT_CO_CHECK(co_await replica().write(context, [page](log::Draft& draft) -> Result<void> {
      for (const std::string& key : page) GODWIT_CHECK(track_later(draft, key));
      return {};
    }));
    keys = keys.subspan(page.size());
  }
  co_return Result<void>();
}

Task<void> MeshStore::save(const Context& context) {
  next_save_ = world_.mono_now() + kSaveInterval;
  if (progress_ == saved_ || !is_loaded_) co_return Result<void>();
  Progress saving = progress_;
  Row row;
  row.set_table(kProgressKey.table);
  row.set_key(kProgressKey.key);
  row.set_value(codec::encode(saving));
  const Context limited = context.with_timeout(setup_.options.check_timeout);
  GODWIT_CO_CHECK(co_await replica().write(limited, [&row](log::Draft& draft) {
    draft.put(row);
    return Result<void>();
  }));
  saved_ = std::move(saving);
  co_return Result<void>();
}

/// Forgets the deletes that are old, and that every store has merged.
Task<void> MeshStore::drop_tombstones(const Context& context) {
  next_sweep_ = world_.mono_now() + 1h;
  std::string end =
      fmt::format("{:016x}", HybridTime::at(world_.wall_now() - kTombstoneLifetime).value);
  for (const Peer* const reader : parts_.peers()) {
    if (reader != this) end = std::min(end, progress_.read_by[reader->name()]);
  }
  for (bool has_more = true; has_more;) {
    std::vector<Row> tombstones;
    std::string last;
    const auto find = [&](const log::CatalogRows& rows) {
      last = swept_;
      return rows.walk(format::CHANGE, "", swept_, [&](Row& change) {
        std::string name = log::RowKey::of(change).name();
        if (name > end) return kv::WalkStep{.stops = true};
        last = std::move(name);
        if (is_tombstone(change)) tombstones.push_back(std::move(change));
        return kv::WalkStep{.stops = tombstones.size() == kPageSize};
      });
    };
    GODWIT_CO_CHECK(co_await replica().catalog().read(context, find));
    GODWIT_CO_CHECK(co_await replica().write(context, [&](log::Draft& draft) -> Result<void> {
      for (const Row& change : tombstones) GODWIT_CHECK(drop_tombstone(draft, change));
      return {};
    }));
    swept_ = std::move(last);
    has_more = tombstones.size() == kPageSize;
  }
  co_return Result<void>();
}

asio::awaitable<void> MeshStore::close(Duration patience) {
  if (!group_) co_return;
  const Context limited = Context(world_).with_timeout(patience);
  if (fault() == nullptr && patience > Duration())
    parts_.failures.report({"record the replication", name()}, co_await save(limited));
  pins_.clear();
  co_await group_->close_within(patience);
}

// The state.

Result<log::PrimaryGroup*> MeshStore::open_group() const {
  if (group_) return group_.get();
  Error error(Code::unavailable, fmt::format("store '{}' is not open", name()));
  if (error_)
    error = Error(error.code(), error.message() + ": " + error_->message()).caused_by(*error_);
  return fail(std::move(error).with(Outcome::not_applied));
}

Result<void> MeshStore::check_session() const {
  GODWIT_CHECK(open_group());
  if (!session().cancelled()) return {};
  const char* const state = is_paused() ? "paused" : "being opened";
  return fail(Code::unavailable, fmt::format("store '{}' is {}", name(), state));
}

Result<void> MeshStore::check_complete() const {
  if (is_complete) return {};
  return fail(Error(Code::unavailable, fmt::format("store '{}' is in initial sync", name()))
                  .with(Retry::later)
                  .with_hint("a new or restored store needs another running node"));
}

const Error* MeshStore::fault() const {
  if (error_) return &*error_;
  return group_ ? group_->stores().local().fault() : nullptr;
}

Report MeshStore::report() const {
  Report report{.is_paused = is_paused(),
                .may_vote = progress_.may_vote && saved_.may_vote,  // even after a crash
                .is_complete = is_complete,
                .backlogs = backlogs_,
                .unfinished = unmerged,
                .merged = counts_.replicated};
  if (const Error* const error = fault()) report.fault = *error;
  if (!merge_errors.empty()) report.merge_error = merge_errors.begin()->second;
  if (group_) {
    report.store = group_->stores().local().report();
    report.unfinished += replica().installer().backlog();
  }
  if (!is_loaded_) report.store.health = error_ ? Health::unhealthy : Health::unknown;
  report.store.bytes = counts_.bytes;
  return report;
}

Task<void> MeshStore::set_paused(const Context& context, bool is_paused) {
  if (!is_loaded_) GODWIT_CO_CHECK(check_session());
  if (std::exchange(progress_.is_paused, is_paused) != is_paused)
    is_paused ? session_.cancel() : void(session_ = CancelSource());
  parts_.on_change();
  // An unreachable store records its pause once it returns.
  if (fault() != nullptr) co_return Result<void>();
  co_return co_await save(context);
}

void MeshStore::set_limits(const log::MemberOptions& options) {
  setup_.options.workers = options.workers;
  setup_.options.sync_timeout = options.sync_timeout;
  limiter_.set(setup_.options.bandwidth = options.bandwidth);
}

void MeshStore::check_soon() {
  if (group_) group_->stores().local().check_soon();
}

void MeshStore::grant_vote() {
  if (!std::exchange(progress_.may_vote, true)) is_due_.notify_all();
}

// The store as a source.

void MeshStore::observe(const format::Entry& entry) {
  parts_.on_entry(entry);
  for (const Row& row : entry.rows()) {
    if (row.table() != format::CHANGE || row.is_tombstone()) continue;
    const std::string name = log::RowKey::of(row).name();
    for (auto& [reader, backlog] : backlogs_) {
      if (name > progress_.read_by[reader] && backlog.keys++ == 0)
        backlog.since = HybridTime{entry.time()}.wall();
    }
    ++changes_;
    changed_.notify_all();
  }
}

/// Counts up to `kMaxCount` keys, so that a long catch-up does not read all changes for each page.
Task<void> MeshStore::count_backlog(const Context& context, std::string reader, std::string after) {
  constexpr std::uint64_t kMaxCount = 10'000;
  const auto count = [&after](const log::CatalogRows& rows) -> Result<Backlog> {
    Backlog backlog;
    GODWIT_CHECK(rows.walk(format::CHANGE, "", after, [&backlog](const Row& change) {
      if (backlog.keys++ == 0) backlog.since = HybridTime{change.time()}.wall();
      return kv::WalkStep{.stops = backlog.keys == kMaxCount};
    }));
    return backlog;
  };
  GODWIT_CO_TRY(const Backlog backlog,
                co_await replica().catalog().read_atomically(context, count));
  backlogs_[reader] = backlog;
  progress_.read_by[reader] = std::move(after);
  parts_.on_change();
  co_return Result<void>();
}

Task<ChangePage> MeshStore::read_changes(const Context& context, const Cursor& after) {
  constexpr Bytes kMaxPageBytes = kMiB;
  const bool is_adopting = replica().importer().is_adopting();
  const auto read = [&](const log::CatalogRows& rows) -> Result<ChangePage> {
    std::vector<Row> changes;
    GODWIT_CHECK(rows.walk(format::CHANGE, "", after.name, [&changes](Row& change) {
      changes.push_back(std::move(change));
      return kv::WalkStep{.stops = changes.size() == kPageSize};
    }));
    ChangePage page{.end = after, .has_more = is_adopting || changes.size() == kPageSize};
    for (Bytes size = 0; const Row& change : changes) {
      page.has_more |= size >= kMaxPageBytes;
      if (size >= kMaxPageBytes) break;
      page.end = {log::RowKey::of(change).name(), log::from_message(change.changed_at())};
      if (replica::kind_of(change.subkey()).is_part && !is_tombstone(change)) continue;
      GODWIT_TRY(page.keys.emplace_back(), read_versions(rows, change.subkey()));
      for (const Sibling& version : page.keys.back().versions) size += version.row.ByteSizeLong();
    }
    return page;
  };
  co_return co_await replica().catalog().read_atomically(context, read);
}

Task<ChangePage> MeshStore::changes(const Context& context, const ChangeQuery& query) {
  // Lets the changes of a burst share a page, and a push arrive first.
  constexpr Duration kLinger = 20ms;
  GODWIT_CO_CHECK(check_session());
  if (!query.records.empty()) {
    const auto read = [&query](const log::CatalogRows& rows) { return read_records(rows, query); };
    co_return co_await replica().catalog().read_atomically(context, read);
  }
  const auto is_known = [this](const Cursor& cursor) {
    return cursor.name.empty() || replica().journal().received().contains(cursor.entry);
  };
  if (!is_known(query.after)) doubt();
  const Cursor after = is_known(query.after) ? query.after : Cursor();
  const std::string merged = is_known(query.merged) ? query.merged.name : "";
  if (progress_.read_by[query.reader] != merged || !backlogs_.contains(query.reader))
    GODWIT_CO_CHECK(co_await count_backlog(context, query.reader, merged));
  const std::uint64_t before = changes_;
  GODWIT_CO_TRY(ChangePage page, co_await read_changes(context, after));
  if (query.waits && page.end == query.after && !page.has_more) {
    if (co_await changed_.wait_until(context.with_timeout(5s),
                                     [&] { return changes_ != before; })) {
      GODWIT_CO_CHECK(co_await context.sleep(kLinger));
      GODWIT_CO_TRY(page, co_await read_changes(context, after));
    }
  }
  GODWIT_CO_CHECK(check_session());
  page.may_vote = progress_.may_vote;
  co_return page;
}

Task<KeyVersions> MeshStore::read(const Context& context, const std::string& key) {
  GODWIT_CO_CHECK(open_group());
  co_return co_await replica().catalog().read_atomically(
      context, [&key](const log::Rows& rows) { return read_versions(rows, key); });
}

Task<Vote> MeshStore::vote(const Context& context, const std::string& key, bool pins) {
  GODWIT_CO_CHECK(check_session());
  GODWIT_CO_CHECK(replica().check_readable());
  const bool may_vote = progress_.may_vote;
  if (replica::kind_of(key).is_user_data)
    GODWIT_CO_CHECK(co_await replica().importer().adopt_early(context, key));
  GODWIT_CO_TRY(KeyVersions state, co_await read(context, key));
  for (const Sibling& version : state.versions) {
    if (!pins || !version.row.has_body()) continue;
    pins_.emplace_back(world_.mono_now() + kPinTime,
                       replica().installer().pin(version.row.body().id()));
  }
  co_return Vote{std::move(state), may_vote};
}

Task<GetResult> MeshStore::open_body(const Context& context, const format::Body& body,
                                     const std::optional<ByteRange>& range) {
  GODWIT_CO_CHECK(check_session());
  Result<GetResult> object = co_await replica().open_body(context, body, range);
  if (!object && !replica::is_not_found(object)) check_soon();
  co_return object;
}

// The store as a receiver.

Task<void> MeshStore::merge(const Context& context, Peer& source, KeyVersions offer,
                            IfMissing missing, const std::optional<std::string>* bytes) {
  GODWIT_CO_CHECK(check_session());
  const CancelScope in_session(context, session());
  Result<void> done =
      co_await Merge(*this, in_session.context(), source, offer).run(missing, bytes);
  if (replica::is_not_found(done)) {
    GODWIT_CO_TRY(const Vote present, co_await source.vote(context, offer.key, /*pins=*/true));
    // A source that has been restored meanwhile must not pass for one that has moved on.
    if (!is_news(offer, present.state))
      done =
          co_await Merge(*this, in_session.context(), source, present.state).run(missing, nullptr);
  }
  if (!done && context.check()) GODWIT_CO_CHECK(check_session());
  if (!done) check_soon();
  co_return done;
}

Task<void> MeshStore::take(const Context& context, const Push& push) {
  const std::vector<Peer*> peers = parts_.peers();
  const auto writer = std::ranges::find(peers, push.writer, &Peer::name);
  if (writer == peers.end())
    co_return fail(Code::unavailable, fmt::format("the config does not list '{}'", push.writer));
  for (const KeyVersions& offer : push.keys) {
    const auto* const bytes = &offer == &push.keys.front() ? &push.bytes : nullptr;
    GODWIT_CO_CHECK(co_await merge(context, **writer, offer, IfMissing::fail, bytes));
  }
  if (push.keys.empty()) co_return Result<void>();
  const KeyVersions& written = push.keys.front();
  if (!written.versions.empty()) {
    const std::string& id = written.versions.front().row.body().id();
    GODWIT_CO_TRY(const auto body, co_await replica().catalog().locate(context, id));
    if (body && body->is_missing() && body->role() != format::Location::OBSOLETE)
      co_return fail(Code::unavailable, "the store lacks the object's data");
  }
  if (options_.group.waits_for_installs)
    GODWIT_CO_CHECK(co_await replica().installer().wait_until_installed(context, written.key));
  co_return Result<void>();
}

}  // namespace godwit::mesh
