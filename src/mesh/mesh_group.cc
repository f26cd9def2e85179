#include "mesh/mesh_group.h"

#include <fmt/core.h>

#include "base/suggest.h"
#include "group/probe.h"
#include "mesh/mesh_status.h"
#include "replica/decide/attributes.h"
#include "replica/decide/decide.h"
#include "replica/format/upload_state.h"
#include "world/trace.h"

namespace godwit::mesh {
namespace {

/// Returns true if `error` is specific to one store, so that trying another store may succeed.
bool may_succeed_elsewhere(const Error& error) {
  return error.code() != Code::invalid_argument && error.code() != Code::precondition_failed &&
         error.code() != Code::cancelled;
}

using namespace std::chrono_literals;

/// Keeps the order of two times within one millisecond.
HybridTime exact_time(WallTime time) {
  constexpr std::uint64_t kNanoseconds = 1'000'000;  // per millisecond
  const HybridTime rounded = HybridTime::at(time);
  const auto rest = static_cast<std::uint64_t>(std::max((time - rounded.wall()).count(), 0L));
  return {std::max<std::uint64_t>(
      1, rounded.value + (rest << HybridTime::kCounterBits) / kNanoseconds)};
}

}  // namespace

/// One call of `apply`.
class MeshGroup::Write {
 public:
  Write(MeshGroup& group, const std::string& key, const replica::Operation& operation,
        const WriteParams& options)
      : group_(group),
        set_(group.set_),
        key_(key),
        operation_(operation),
        options_(options),
        put_(std::get_if<replica::Put>(&operation)),
        stream_(operation) {}

  Task<Receipt> run(const Context& context) {
    GODWIT_CO_CHECK(check_options());
    GODWIT_CO_CHECK(co_await set_.await_admission(context));
    GODWIT_CO_TRY(const std::vector<MeshStore*> order, candidates());
    auto locking = options_.expected || options_.merge ? group_.locks_.lock_exclusive(context, key_)
                                                       : group_.locks_.lock_shared(context, key_);
    GODWIT_CO_TRY(auto lock, co_await std::move(locking));
    if (put_ == nullptr && !options_.expected && !order.front()->is_paused())
      GODWIT_CO_CHECK(co_await cover_own_stores(context));
    GODWIT_CO_CHECK(co_await gather(context, *order.front()));
    for (MeshStore* const store : order) {
      // A hung store must not use up the caller's time.
      const bool is_last = store == order.back() || !is_buffered();
      const Bytes size = put_ != nullptr ? put_->body->begun.size() : 0;
      const Duration patience = 2 * store->options().check_timeout + size / kMiB * 1s;
      const Context limited = is_last ? context : context.with_timeout(patience);
      Result<Receipt> receipt = co_await attempt(limited, *store);
      if (receipt) {
        // The next condition asks only a quorum, which must already include this write.
        if (!options_.expected || !is_leaderless()) lock.release();
        // After a failure, the sweep of uploads finds the other stores' copies of the parts.
        group_.failures_.report({"delete the parts of an upload", store->name()},
                                co_await store->track_keys(context, parts_));
        // The upload counts as completed even if too few stores have taken its object.
        if (const auto object = log::completed_key(key_, operation_))
          GODWIT_CO_CHECK(co_await set_.confirm(context, *store, *object));
        co_return co_await replicate(context, *store, *std::move(receipt));
      }
      const Error& error = receipt.error();
      // A conditional write must not run twice.
      const bool may_repeat = error.outcome() == Outcome::not_applied ||
                              (error.outcome() == Outcome::unknown && !options_.expected);
      if (store == order.back() || !may_repeat || !stream_.is_unread() ||
          !may_succeed_elsewhere(error) || !context.check())
        co_return fail(is_in_doubt_ ? in_doubt(error) : error);
      store->check_soon();
      is_in_doubt_ |= error.outcome() == Outcome::unknown;
      // The first attempt may still take effect, and must then be no conflict.
      if (!written_.empty() && !options_.merge && !options_.time)
        extend(intent_.replaced, written_.front().context);
    }
    std::unreachable();
  }

 private:
  /// A client would take a refusal such as "there is no such upload" for a write without effect.
  [[nodiscard]] static Error in_doubt(const Error& last) {
    const bool is_refusal = last.code() == Code::not_found ||
                            last.code() == Code::precondition_failed ||
                            last.code() == Code::invalid_argument;
    Error error = is_refusal ? Error(Code::unavailable, last.message()).caused_by(last) : last;
    return std::move(error).with(Outcome::unknown);
  }

  [[nodiscard]] bool is_buffered() const { return put_ == nullptr || put_->body->is_whole; }
  [[nodiscard]] bool is_leaderless() const {
    return set_.options().topology == Topology::leaderless;
  }

  Result<void> check_options() const {
    const auto refuse = [](Code code, const char* message, const char* hint) {
      return fail(Error(code, message).with_hint(hint));
    };
    if (put_ == nullptr && !replica::is_any<replica::Delete>(operation_))
      return refuse(Code::unsupported, "the operation needs a primary", "use another topology");
    if (options_.time && put_ == nullptr)
      return refuse(Code::unsupported, "a delete cannot have an explicit time", "omit the time");
    // A time in the future would win over every write until then.
    if (options_.time > group_.world_.wall_now() + set_.options().stores.max_clock_drift) {
      return refuse(Code::invalid_argument, "the time of the write is in the future",
                    "give the current Unix time, or an earlier one");
    }
    if (options_.expected && !set_.remote().empty()) {
      return refuse(Code::unsupported,
                    "conditional writes are not supported when several nodes accept writes",
                    "keep such keys in a group with a primary");
    }
    if (!options_.merge || put_ == nullptr) return {};
    if (!group_.options_.merger) {
      return refuse(Code::unsupported, "merging is not enabled for this group",
                    "set conflict_resolution = \"merge\"");
    }
    if (!replica::kind_of(key_).is_user_data)
      return fail(Code::unsupported, "system records cannot be merged");
    if (!is_buffered()) return fail(Code::limit_exceeded, "the body is too large to be merged");
    return {};
  }

  /// A multi-primary write that names a region has no other store to fall back on.
  Result<std::vector<MeshStore*>> candidates() const {
    std::vector<MeshStore*> order = set_.nearest(options_.region);
    if (set_.write_quorum_for(mode_) > 1 || mode_ == Mode::sync)
      std::ranges::stable_partition(order,
                                    [](const MeshStore* store) { return !store->is_paused(); });
    if (options_.region.empty()) return order;
    std::vector<std::string> regions;
    for (MeshStore* const store : order) {
      regions.push_back(store->options().replica.region);
      if (regions.back() == options_.region) return is_leaderless() ? order : std::vector{store};
    }
    return fail(Error(Code::invalid_argument,
                      fmt::format("no store is in the region '{}'", options_.region))
                    .with_hint(suggest(options_.region, regions)));
  }

  /// Finds the versions that the write must replace although its store may not have seen them.
  Task<void> gather(const Context& context, const MeshStore& first) {
    const std::size_t write_quorum = set_.options().write_quorum;
    std::optional<std::size_t> quorum;
    // Each acknowledged write is at one of this many stores.
    if (is_leaderless() && write_quorum > 1 && !options_.merge)
      quorum = set_.peers().size() - write_quorum + 1;
    if (replica::kind_of(key_).is_part || (!quorum && !options_.expected && first.is_complete))
      co_return Result<void>();
    if (options_.expected && !quorum) co_return co_await read_all_catalogs(context);
    if (options_.expected) quorum = std::max(*quorum, set_.options().read_quorum);
    GODWIT_CO_TRY(answers_, co_await set_.gather(context, key_, quorum));
    if (options_.expected || options_.time || options_.merge) co_return Result<void>();
    for (const MeshSet::Answer& answer : std::exchange(answers_, {})) replace(answer.state);
    co_return Result<void>();
  }

  /// A concurrent put wins over a delete, so a delete must replace all that its process has
  /// written. A paused store counts as another site.
  Task<void> cover_own_stores(const Context& context) {
    if (set_.stores().size() == 1 || replica::kind_of(key_).is_part) co_return Result<void>();
    for (MeshStore& store : set_.stores()) {
      if (store.is_paused()) continue;
      const Result<KeyVersions> state = co_await store.read(context, key_);
      if (state) replace(*state);
      if (!state && store.is_available()) co_return fail(state.error());
    }
    co_return Result<void>();
  }

  void replace(const KeyVersions& state) {
    extend(intent_.replaced, state.context);
    for (const Sibling& version : state.versions)
      latest_ = std::max(latest_, HybridTime{version.row.time()});
  }

  /// A condition also counts the writes at a store that has failed, or is paused.
  Task<void> read_all_catalogs(const Context& context) {
    KeyVersions all;
    for (MeshStore& store : set_.stores()) {
      if (store.group() == nullptr) continue;
      GODWIT_CO_TRY(KeyVersions state, co_await store.read(context, key_));
      all = join(all, state, set_.options().stores.policy);
      answers_.push_back({&store, std::move(state)});
    }
    if (all.versions.empty()) co_return Result<void>();  // The store may still import an object.
    co_return log::check_condition(options_, all.versions.front().row);
  }

  /// Brings the parts of a completed upload to `store`, from the stores that have accepted them.
  Task<void> fetch_parts(const Context& context, MeshStore& store) {
    const transfer::Uploaded* const upload = put_ != nullptr ? put_->body->rest.uploaded : nullptr;
    if (upload == nullptr) co_return Result<void>();
    parts_.clear();
    for (const transfer::UploadedPart& part : upload->parts)
      parts_.push_back(replica::part_key(upload->id, part));
    std::vector<std::string> keys = parts_;
    keys.push_back(replica::upload_record_key(upload->id));
    for (const std::string& key : keys) {
      GODWIT_CO_TRY(const KeyVersions own, co_await store.read(context, key));
      if (!own.context.empty()) continue;
      GODWIT_CO_TRY(const auto answers, co_await set_.gather(context, key, std::nullopt));
      GODWIT_CO_CHECK(co_await group_.repair(context, store, answers));
    }
    co_return Result<void>();
  }

  Task<Receipt> attempt(Context context, MeshStore& store) {
    written_.clear();
    GODWIT_CO_TRY(log::PrimaryGroup* const own, store.open_group());
    Result<void> prepared = co_await group_.repair(context, store, answers_);
    if (prepared) prepared = co_await fetch_parts(context, store);
    if (!prepared) co_return fail(std::move(prepared).error().with(Outcome::not_applied));
    if (options_.time) intent_.time = latest_ = exact_time(*options_.time);
    // A write has a later time than the versions that it replaces, as a session token expects.
    if (latest_.wall() <= group_.world_.wall_now() + set_.options().stores.max_clock_drift &&
        own->replica().sequencer().is_leading())
      own->replica().sequencer().raise_clock(latest_);
    WriteParams plain{.metadata = options_.metadata,
                      .expected = options_.expected,
                      .lock = options_.lock,
                      .attributes = options_.attributes};
    if (!options_.merge || put_ == nullptr)
      co_return co_await write(context, store, operation_, plain, nullptr);
    plain.attributes.clear();
    for (is_outdated_ = true; std::exchange(is_outdated_, false);) {
      auto stored = co_await read_merged(context, store, key_, group_.options_.merger);
      if (!stored) co_return fail(std::move(stored).error().with(Outcome::not_applied));
      GODWIT_CO_TRY(merged_.begun,
                    merge_into(*stored, put_->body->begun, group_.options_.merger, plain.metadata));
      intent_.includes_siblings = stored->has_all_versions;
      const replica::Operation merged = replica::Put{&merged_};
      Result<Receipt> receipt = co_await write(context, store, merged, plain, &stored->state);
      if (!is_outdated_) co_return receipt;
    }
    std::unreachable();
  }

  /// Writes at one store, unless the key's state has moved on from `basis`.
  Task<Receipt> write(const Context& context, MeshStore& store, const replica::Operation& operation,
                      const WriteParams& options, const KeyVersions* basis) {
    const auto amend = [&](log::Draft& draft) -> Result<void> {
      if (basis != nullptr) {
        GODWIT_TRY(const KeyVersions now, read_versions(draft.rows, key_));
        is_outdated_ = is_news(now, *basis);
        if (is_outdated_) return fail(Code::unavailable, "the key has changed during a merge");
      }
      GODWIT_TRY(written_, track_write(draft, store.rules(), key_, intent_));
      has_effect_ = !draft.entry.rows().empty();
      return {};
    };
    co_return co_await store.group()->apply(context, key_, operation, options, stream_, amend);
  }

  /// Waits until as many stores hold the write as its mode needs.
  Task<Receipt> replicate(const Context& context, MeshStore& writer, Receipt receipt) {
    constexpr Bytes kMaxPushedSize = 256 * kKiB;
    if (intent_.time) receipt.version.time = *intent_.time;
    receipt.superseded = intent_.time && !has_effect_;
    const std::size_t own = mode_ == Mode::sync && writer.is_paused() ? 0 : 1;
    const std::size_t needed = written_.empty() ? 0 : set_.write_quorum_for(mode_) - own;
    MeshSet::Acks acks;
    if (!written_.empty() && !writer.is_paused() &&
        (needed > 0 || options_.priority == Priority::urgent)) {
      Push push{writer.name(), std::move(written_)};
      const std::string* const bytes = put_ == nullptr  ? nullptr
                                       : options_.merge ? &merged_.begun
                                                        : &put_->body->begun;
      if (bytes != nullptr && has_effect_ && is_buffered() && bytes->size() <= kMaxPushedSize &&
          put_->body->rest.uploaded == nullptr)
        push.bytes = *bytes;
      const StageTimer stage(context, StageKind::commit);
      acks = co_await set_.push(context, std::move(push), needed);
    }
    const Result<void> is_held = acks.check(context, needed);
    acks.stores.push_back(writer.name());
    for (const Peer* const store : set_.peers()) {
      const Ack waiting = store->is_paused() ? Ack::excluded : Ack::pending;
      receipt.targets.push_back(
          {store->name(), log::has_name(acks.stores, store->name()) ? Ack::acknowledged : waiting});
    }
    if (options_.receipt != nullptr) *options_.receipt = receipt;
    if (is_held) co_return receipt;
    group_.events_.emit(
        {.type = EventType::insufficient_acks, .key = key_, .message = is_held.error().message()});
    co_return fail(is_held.error());
  }

  MeshGroup& group_;
  MeshSet& set_;
  const std::string& key_;
  const replica::Operation& operation_;
  const WriteParams& options_;
  const replica::Put* const put_;
  const Mode mode_ = options_.mode.value_or(set_.options().mode);
  log::ClientStream stream_;
  std::vector<MeshSet::Answer> answers_;  ///< that the store must merge first
  HybridTime latest_;                     ///< of the replaced versions
  std::vector<std::string> parts_;        ///< the keys of a completed upload's parts
  Intent intent_;
  transfer::PrefetchedBody merged_{.is_whole = true};
  std::vector<KeyVersions> written_;  ///< by the last attempt
  bool has_effect_ = false;
  bool is_outdated_ = false;
  bool is_in_doubt_ = false;
};

/// Lists the nearest store, and continues at the next one after a failure.
class MeshGroup::Pages final : public Listing {
 public:
  Pages(MeshGroup& group, ListOptions range, ReadOptions options)
      : group_(group), range_(std::move(range)), options_(std::move(options)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_TRY(std::vector<MeshStore*> order, group_.readers(options_));
    std::ranges::stable_partition(order, &MeshStore::is_complete);
    Result<std::vector<ListEntry>> page;
    for (MeshStore* const store : order) {
      page = co_await read_page(context, *store);
      if (page || !may_succeed_elsewhere(page.error())) break;
    }
    if (page && !page->empty()) range_.start_after = page->back().key;
    co_return page;
  }

 private:
  Task<std::vector<ListEntry>> read_page(const Context& context, MeshStore& store) {
    GODWIT_CO_TRY(log::PrimaryGroup* const own, store.open_group());
    GODWIT_CO_CHECK(co_await group_.set_.await_complete(context, store));
    const std::unique_ptr<Listing> listing = own->list(range_, {});
    co_return co_await listing->next(context);
  }

  MeshGroup& group_;
  ListOptions range_;
  const ReadOptions options_;
};

/// The catalog of the nearest store.
class MeshGroup::View final : public group::LocalView {
 public:
  explicit View(MeshGroup& group) : group_(group) {}

  Task<std::vector<group::SystemRecord>> records(const Context& context,
                                                 const std::string& prefix) const override {
    GODWIT_CO_CHECK(co_await group_.set_.await_records(context, nearest(), prefix));
    co_return co_await own().records(context, prefix);
  }
  Task<group::Usage> usage(const Context& context, const std::string& prefix) const override {
    return own().usage(context, prefix);
  }
  Task<replica::VersioningPolicy> versioning(const Context& context,
                                             const std::string& key) const override {
    return own().versioning(context, key);
  }
  Task<std::vector<ObjectVersion>> versions_of(const Context& context,
                                               const std::string& key) const override {
    return own().versions_of(context, key);
  }
  bool is_all_replicated() const override { return false; }
  Task<bool> is_replicated(const Context& /*context*/, const std::string& /*key*/, HybridTime time,
                           const std::string& /*label*/) const override {
    const GroupStatus status = group_.status();
    co_return std::ranges::all_of(status.targets, [&](const TargetStatus& store) {
      if (store.health != Health::healthy || store.state != State::active) return false;
      return store.caught_up ||
             (store.lag > Duration() && store.holes == 0 && status.at - store.lag > time.wall());
    });
  }
  const std::string& group_name() const override { return own().group_name(); }
  bool keeps_versions() const override { return own().keeps_versions(); }
  bool has_several_stores() const override { return group_.set_.peers().size() > 1; }
  bool has_primary() const override { return false; }
  bool has_single_writer() const override { return group_.set_.remote().empty(); }
  bool is_writer() const override { return true; }
  Result<void> check_complete() const override { return nearest().check_complete(); }

 private:
  [[nodiscard]] MeshStore& nearest() const { return *group_.set_.nearest().front(); }
  /// A group starts only with an open store.
  [[nodiscard]] LocalView& own() const { return nearest().group()->local_view(); }

  MeshGroup& group_;
};

MeshGroup::MeshGroup(World& world, std::span<const log::ReplicaSet::Setup> stores,
                     std::optional<Network> network, Options options, FailureLog& failures,
                     Events& events)
    : world_(world),
      options_(std::move(options)),
      failures_(failures),
      events_(events),
      set_(world, stores, std::move(network), options_.mesh,
           {.failures = failures,
            .events = events,
            .peers = {},
            .on_change = {},
            .on_entry =
                [this](const format::Entry& entry) {
                  for (const format::Row& row : entry.rows()) {
                    if (row.table() == format::RECORD) journal_.add(row.key());
                  }
                },
            .on_restart = [this] { journal_.restart(); }}),
      view_(std::make_unique<View>(*this)),
      locks_(world),
      loops_(world.executor()) {}

MeshGroup::~MeshGroup() = default;

Task<void> MeshGroup::start(const Context& context) {
  GODWIT_CO_CHECK(co_await set_.start(context));
  loops_.spawn(watch(Context(world_).with_cancel(stop_.token())));
  co_return Result<void>();
}

/// Emits the events about the stores' health. Readers of records follow the nearest store.
asio::awaitable<void> MeshGroup::watch(Context context) {
  group::StatusWatch watch(events_);
  const MeshStore* nearest = set_.nearest().front();
  do {
    watch.check(status(), options_.alerts);
    if (std::exchange(nearest, set_.nearest().front()) != set_.nearest().front())
      journal_.restart();
  } while (co_await context.sleep(1s));
}

Task<Receipt> MeshGroup::apply(const Context& context, const std::string& key,
                               replica::Operation operation, const WriteParams& options) {
  const MonoTime begun = world_.mono_now();
  Write write(*this, key, operation, options);
  Result<Receipt> receipt = co_await write.run(context);
  if (replica::kind_of(key).is_user_data &&
      (receipt || receipt.error().outcome() == Outcome::applied)) {
    ++metrics_.writes_to_primary;
    metrics_.write_time.add(world_.mono_now() - begun);
  }
  co_return receipt;
}

// Reads.

Result<std::vector<MeshStore*>> MeshGroup::readers(const ReadOptions& options) {
  if (options.from.empty()) {
    GODWIT_CHECK(set_.check_unique());
    return set_.nearest(options.region);
  }
  const Result<MeshStore*> store = set_.find(options.from);
  if (!store) return fail(Code::invalid_argument, store.error().message());
  return std::vector{*store};
}

Task<void> MeshGroup::repair(const Context& context, MeshStore& store,
                             std::span<const MeshSet::Answer> answers) {
  Result<void> result;
  const auto has_news = [&](const KeyVersions& own) {
    return std::ranges::any_of(answers, [&](auto& answer) { return is_news(answer.state, own); });
  };
  for (const MeshSet::Answer& answer : answers) {
    if (answer.store == &store) continue;
    Result<void> merged = co_await store.merge(context, *answer.store, answer.state);
    if (!merged) result = std::move(merged);
  }
  if (result) co_return result;
  // A version whose body is unreachable does not matter if another answer has replaced it.
  GODWIT_CO_TRY(const KeyVersions own, co_await store.read(context, answers.front().state.key));
  if (!has_news(own)) co_return Result<void>();
  co_return fail(Error(Code::unavailable, result.error().message()).caused_by(result.error()));
}

/// Calls `read_at` for the stores in their order, until one has a version that is recent enough.
template <class T>
Task<T> MeshGroup::read(const Context& context, const std::string& key, const ReadOptions& options,
                        std::function<Task<T>(const Context&, MeshStore&)> read_at) {
  GODWIT_CO_TRY(const std::vector<MeshStore*> order, readers(options));
  const MeshOptions& mesh = set_.options();
  const bool overlaps = mesh.topology == Topology::leaderless &&
                        mesh.write_quorum + mesh.read_quorum > set_.peers().size();
  const bool needs_quorum =
      mesh.read_quorum > 1 || (overlaps && !order.front()->progress().may_vote);
  std::vector<MeshSet::Answer> answers;
  if (options.from.empty() && replica::kind_of(key).is_addressable &&
      (needs_quorum || !order.front()->is_complete)) {
    const auto quorum = needs_quorum ? std::optional(mesh.read_quorum) : std::nullopt;
    GODWIT_CO_TRY(answers, co_await set_.gather(context, key, quorum));
  }
  std::optional<Error> error;
  for (MeshStore* const store : order) {
    const auto attempt = [&](const Context& each) -> Task<T> {
      GODWIT_CO_CHECK(store->open_group());
      GODWIT_CO_CHECK(co_await repair(each, *store, answers));
      const Result<void> complete = store->check_complete();
      Result<T> got = co_await read_at(each, *store);
      const auto is_witness = [](const MeshSet::Answer& answer) {
        return !answer.state.context.empty() || answer.store->report().is_complete;
      };
      if (replica::is_not_found(got) && !needs_quorum && std::ranges::none_of(answers, is_witness))
        GODWIT_CO_CHECK(complete);
      co_return got;
    };
    Result<T> got = co_await attempt(context);
    if (got && !(got->version < options.at_least.value_or(Version()))) co_return got;
    if (got || (replica::is_not_found(got) && options.at_least)) continue;
    if (replica::is_not_found(got) || !may_succeed_elsewhere(got.error())) co_return got;
    store->check_soon();
    if (!error) error = std::move(got).error();
  }
  co_return fail(
      error.value_or(Error(Code::unavailable, "no store has this version yet").with(Retry::later)));
}

/// Returns nothing unless the key has several versions that the merger accepts.
Task<std::optional<group::ReadResult>> MeshGroup::get_merged(const Context& context,
                                                             MeshStore& store,
                                                             const std::string& key,
                                                             std::optional<ByteRange> range) {
  if (!options_.merger || !replica::kind_of(key).is_user_data) co_return std::nullopt;
  GODWIT_CO_TRY(const KeyVersions state, co_await store.read(context, key));
  if (state.versions.size() < 2) co_return std::nullopt;
  GODWIT_CO_TRY(MergedValue merged, co_await read_merged(context, store, key, options_.merger));
  if (!merged.has_all_versions || merged.state.versions.size() < 2) co_return std::nullopt;
  Version version = log::version_of(merged.state.versions.front().row, "");
  GODWIT_CO_TRY(GetResult object, object_of(std::move(merged), range));
  co_return group::ReadResult{std::move(object), std::move(version), store.name()};
}

Task<group::ReadResult> MeshGroup::get(const Context& context, const std::string& key,
                                       const ReadOptions& options) {
  const MonoTime begun = world_.mono_now();
  ReadOptions own{.range = options.range};
  if (options_.mesh.stores.group.cache) own.from = options.from;
  const auto get_at = [&](const Context& each, MeshStore& store) -> Task<group::ReadResult> {
    GODWIT_CO_TRY(auto merged, co_await get_merged(each, store, key, options.range));
    if (merged) co_return *std::move(merged);
    co_return co_await store.group()->get(each, key, own);
  };
  auto object = co_await read<group::ReadResult>(context, key, options, get_at);
  if (object && replica::kind_of(key).is_user_data)
    metrics_.read_time.add(world_.mono_now() - begun);
  co_return object;
}

Task<Head> MeshGroup::head(const Context& context, const std::string& key,
                           const ReadOptions& options) {
  const ReadOptions own;
  const auto head_at = [&](const Context& each, MeshStore& store) -> Task<Head> {
    GODWIT_CO_TRY(auto merged, co_await get_merged(each, store, key, std::nullopt));
    if (merged) co_return Head{merged->object.info, merged->version, merged->from};
    co_return co_await store.group()->head(each, key, own);
  };
  co_return co_await read<Head>(context, key, options, head_at);
}

std::unique_ptr<Listing> MeshGroup::list(const ListOptions& range, const ReadOptions& options) {
  return std::make_unique<Pages>(*this, range, options);
}

// The state of the group.

group::LocalView& MeshGroup::local_view() { return *view_; }

GroupStatus MeshGroup::status() const {
  GroupStatus status = status_of(world_, set_);
  status.background_errors = failures_.count();
  for (const auto& [activity, since, error] : failures_.persistent()) {
    std::string subject;
    for (const MeshStore& store : set_.stores()) {
      if (activity.subject == store.name() || activity.subject == store.store().identity().url)
        subject = store.name();
    }
    if (subject.empty() || set_.find(subject).value()->fault() == nullptr)
      status.background_failures.push_back({subject, activity.work, since, error});
  }
  return status;
}

ReplicationMetrics MeshGroup::metrics() const {
  ReplicationMetrics metrics = metrics_;
  DurationHistogram replication_time;
  for (TargetStatus& store : status_of(world_, set_).targets) {
    if (store.is_remote) store.counts = {};  // Its own node reports them.
    const TargetCounts& counts = store.counts;
    metrics.targets.push_back({.name = store.name,
                               .lag = store.lag,
                               .replicated = counts.replicated,
                               .attempts = counts.attempts,
                               .replication_time = counts.replication_time,
                               .has_data = counts.replicated > 0});
    metrics.writes_replicated += counts.replicated;
    metrics.bytes_replicated += counts.bytes;
    // Every store detects the same conflicts.
    metrics.conflicts_detected = std::max(metrics.conflicts_detected, counts.conflicts);
    replication_time += counts.replication_time;
  }
  metrics.average_replication_time = replication_time.mean();
  if (const auto& cache = options_.mesh.stores.group.cache) cache->add_counts(metrics);
  if (options_.mesh.stores.policy != ConflictPolicy::manual)
    metrics.conflicts_resolved = metrics.conflicts_detected;
  return metrics;
}

asio::awaitable<std::vector<StoreProbe>> MeshGroup::probe(const Context& context) {
  std::vector<StoreProbe> probes;
  for (const Peer* const store : set_.peers())
    probes.push_back({.store = store->name(), .asked = false});
  TaskGroup probing(world_.executor());
  for (auto probe = probes.begin(); const MeshStore& store : set_.stores()) {
    probe->asked = !store.is_paused();
    if (probe->asked)
      probing.spawn(probe_store(context, store.options().check_timeout, store.store(), *probe));
    ++probe;
  }
  co_await probing.join();
  co_return probes;
}

Task<void> MeshGroup::close() {
  co_await close_within(30s);
  co_return Result<void>();
}

asio::awaitable<void> MeshGroup::close_within(Duration patience) {
  stop_.cancel();
  co_await loops_.join();
  co_await set_.close(patience);
}

}  // namespace godwit::mesh
