#include <algorithm>
#include <utility>

#include "primary/primary_replica.h"

// PrimaryReplica: choosing the store that serves a read.
namespace godwit::primary {
namespace {

std::unexpected<Error> no_target() {
  return fail(Error(Code::unavailable, "no target can serve the read now").with(Retry::later));
}

/// Returns how long to wait for one store before also querying the next.
Duration timeout_of(ReadPreference preference, const std::vector<Member*>& order) {
  constexpr Duration kSilence = std::chrono::seconds(1);
  constexpr Duration kUnmeasured = std::chrono::milliseconds(100);
  constexpr Duration kLeast = std::chrono::milliseconds(2);
  if (preference != ReadPreference::any) return kSilence;
  Duration usual = kUnmeasured;
  for (const Member* const each : order) {
    if (each->read_time.value > Duration::zero()) usual = std::min(usual, each->read_time.value);
  }
  return std::clamp(3 * usual, kLeast, kUnmeasured);
}

Task<NewestRecord> resolved_record(const replica::Replica& primary, const std::string& key) {
  const bool is_recorded = primary.self().is_complete && !primary.status().pending.contains(key);
  if (!is_recorded) co_return std::nullopt;
  co_return co_await primary.record_of(key, replica::Pending::left_out);
}

Task<std::vector<Member*>> those_that_know(const std::vector<Member*>& stores,
                                           const std::string& key, const NewestRecord& wanted) {
  std::vector<Member*> fresh;
  if (!wanted) co_return fresh;
  for (Member* const each : stores) {
    GODWIT_CO_TRY(const auto own,
                  co_await each->replica->record_of(key, replica::Pending::left_out));
    if (!is_news(*wanted, own)) fresh.push_back(each);
  }
  co_return fresh;
}

template <class T, class Read>
Task<T> after_fetch(const Context& context, Takeover& takeover, Member& primary,
                    const std::string& key, const Read& read) {
  GODWIT_CO_CHECK(co_await takeover.fetch(context, primary, key));
  co_return co_await read(primary);
}

/// Calls `read` once the primary has every version of the key that other stores have acknowledged.
template <class T, class Read>
Task<T> when_fresh(const Context& context, Takeover& takeover, Member& primary,
                   const std::string& key, const Read& read) {
  if (!takeover.is_done()) return after_fetch<T>(context, takeover, primary, key, read);
  return read(primary);
}

}  // namespace

/// Calls `here` with a local primary, or `there` with its node, retrying after a failover.
template <class T, class Here, class There>
Task<T> PrimaryReplica::at_primary(const Context& context, const Here& here, const There& there) {
  return lease_ ? at_leaseholder<T>(context, here, there) : here(*locate().here);
}

template <class T, class Here, class There>
Task<T> PrimaryReplica::at_leaseholder(const Context& context, const Here& here,
                                       const There& there) {
  while (true) {
    GODWIT_CO_TRY(const Primary primary, co_await until_serving(context));
    if (primary.here != nullptr) co_return co_await here(*primary.here);
    const std::uint32_t epoch = role_.epoch();
    const CancelScope until_given_up(context, role_.given_up());
    Result<T> got = co_await there(until_given_up.context(), *primary.there);
    if (is_final(got)) co_return got;
    if (!co_await is_worth_retrying(context, got.error(), epoch))
      co_return fail(std::move(got).error().with(Outcome::not_applied));
  }
}

Task<NewestRecord> PrimaryReplica::newest(const Context& context, const std::string& key) {
  const auto record = [&](Member& primary) { return resolved_record(*primary.replica, key); };
  const auto here = [&](Member& primary) {
    return when_fresh<NewestRecord>(context, takeover_, primary, key, record);
  };
  const auto there = [&](const Context& patient, OtherNode& node) {
    return node.newest(patient, role_.state(), key);
  };
  co_return co_await at_primary<NewestRecord>(context, here, there);
}

bool PrimaryReplica::may_be_read(const Member& target) const {
  const Health health = target.health.health();
  const bool is_well = health == Health::healthy || health == Health::degraded;
  const Duration lag = stores_->replicas().follower(target, primary_peer()).lag(world_.wall_now());
  return is_well && !target.is_paused() && lag <= stores_->options().max_replication_lag;
}

/// Returns the store that ReadOptions::from names.
Result<std::vector<Member*>> PrimaryReplica::named(const std::string& store) const {
  const auto from = stores_->replicas().find(store);
  if (!from) {
    return fail(
        Error(Code::invalid_argument, from.error().message()).with_hint(from.error().hint()));
  }
  if (!(*from)->is_paused()) return std::vector{*from};
  return fail(Error(Code::precondition_failed, "'" + store + "' is paused")
                  .with_hint("resume the store first"));
}

/// Returns the local stores that the read preference allows, in order of preference. Returns an
/// empty list if only the primary may serve the read.
std::vector<Member*> PrimaryReplica::in_order(const ReadOptions& options) {
  const ReadPreference preference = options.preference.value_or(options_.read_preference);
  if (preference == ReadPreference::primary || !options.from.empty()) return {};
  Member* const primary = locate().here;
  std::vector<Member*> order;
  for (Member* const each : stores_->replicas().members()) {
    if (each != primary && may_be_read(*each)) order.push_back(each);
  }
  if (order.empty()) return order;
  std::ranges::rotate(order, order.begin() + static_cast<std::ptrdiff_t>(turn_++ % order.size()));
  if (preference == ReadPreference::nearest || preference == ReadPreference::any) {
    if (primary != nullptr) order.push_back(primary);
    std::ranges::stable_sort(order, {}, [&](const Member* each) {
      return std::pair(each->replica->region() != options.region, each->round_trip.value);
    });
  }
  return order;
}

/// Routes a read. `from` reads from a local store, and `there` from another node.
template <class T, class From, class There>
Task<T> PrimaryReplica::read(const Context& context, const std::string& key,
                             const ReadOptions& options, const From& from, const There& there) {
  std::vector<Member*> order;
  const bool names_remote_primary = options.from == role_.primary() && locate().there != nullptr;
  if (!options.from.empty() && !names_remote_primary) {
    const auto* const target = lease_ ? lease_->find(options.from) : nullptr;
    if (target != nullptr) co_return co_await there(context, *target->node);
    GODWIT_CO_TRY(order, named(options.from));
    co_return co_await from(context, *order.front());
  }
  const ReadPreference preference = options.preference.value_or(options_.read_preference);
  const bool spares_primary = !names_remote_primary && preference == ReadPreference::secondary_only;
  const std::vector<Member*> allowed = in_order(options);
  NewestRecord wanted;
  if (!allowed.empty()) {
    GODWIT_CO_TRY(wanted, co_await newest(context, key));
    GODWIT_CO_TRY(order, co_await those_that_know(allowed, key, wanted));
  }
  if (!order.empty()) {
    Member* const primary = locate().here;
    const bool lacks_primary = primary != nullptr && std::ranges::count(order, primary) == 0;
    if (lacks_primary && !spares_primary) order.push_back(primary);
    HedgedRead<T, From> hedged(context, order, from);
    Result<T> got = co_await hedged.run(timeout_of(preference, order), hedges_);
    // A target with no record of the key may just have received a version that was since deleted.
    const bool is_removed = got && wanted->versions.empty();
    if (!is_removed && (is_final(got) || spares_primary)) co_return got;
  }
  if (spares_primary) co_return no_target();
  const auto alone = [&](Member& primary) { return from(context, primary); };
  const auto here = [&](Member& primary) {
    return when_fresh<T>(context, takeover_, primary, key, alone);
  };
  co_return co_await at_primary<T>(context, here, there);
}

Task<ReadResult> PrimaryReplica::get(const Context& context, const std::string& key,
                                     const ReadOptions& options) {
  const auto from = [&](const Context& patient, Member& store) {
    return stores_->reads().get_from(patient, {&store}, key, options);
  };
  const auto there = [&](const Context& patient, OtherNode& node) {
    return node.get(patient, role_.state(), key, options);
  };
  co_return co_await read<ReadResult>(context, key, options, from, there);
}

Task<Head> PrimaryReplica::head(const Context& context, const std::string& key,
                                const ReadOptions& options) {
  const auto from = [&](const Context& patient, Member& store) {
    return stores_->reads().head_from(patient, {&store}, key, options);
  };
  const auto there = [&](const Context& patient, OtherNode& node) {
    return node.head(patient, role_.state(), key, options);
  };
  co_return co_await read<Head>(context, key, options, from, there);
}

/// A listing. It is served by the primary's node, which alone knows which stores are caught up.
class PrimaryReplica::Pages final : public Listing {
 public:
  using Page = std::vector<ListEntry>;

  Pages(PrimaryReplica& group, ListOptions range, ReadOptions options)
      : group_(group), range_(std::move(range)), options_(std::move(options)) {}

  Task<Page> next(const Context& context) override {
    if (local_) co_return co_await local_->next(context);
    const auto here = [&](Member& primary) { return begin_here(context, primary); };
    const auto there = [&](const Context& patient, OtherNode& node) {
      return node.list(patient, group_.role_.state(), range_);
    };
    GODWIT_CO_TRY(Page page, co_await group_.at_primary<Page>(context, here, there));
    if (!page.empty()) range_.start_after = page.back().key;
    co_return page;
  }

 private:
  Task<Page> begin_here(const Context& context, Member& primary) {
    // A new primary cannot query every key, so give it time to read the other stores' feeds.
    constexpr Duration kLongestTakeover = std::chrono::seconds(5);
    const Context patient = context.with_deadline(group_.role_.since() + kLongestTakeover);
    for (Result<void> slept; slept && !group_.takeover_.is_done();) {
      slept = co_await patient.sleep(std::chrono::milliseconds(5));
    }
    GODWIT_CO_CHECK(co_await primary.replica->verifier().until_open(context));
    if (group_.takeover_.is_rebuilding()) {
      co_return fail(Code::unavailable,
                     "data_dir was lost, and the stores are still being compared");
    }
    if (!primary.replica->verifier().incomplete().empty())
      options_.preference = ReadPreference::secondary;
    std::vector<Member*> order = group_.in_order(options_);
    std::erase_if(order, [&](const Member* each) {
      if (each == &primary) return false;
      return primary.replica->uncommitted_writes() > 0 || !primary.replica->verifier().is_known() ||
             !group_.stores_->replicas().follower(*each, *primary.replica).has_all();
    });
    const auto preference = options_.preference.value_or(group_.options_.read_preference);
    if (preference != ReadPreference::secondary_only || group_.lease_) order.push_back(&primary);
    if (order.empty()) co_return no_target();
    local_ = list_from(std::move(order), range_);
    co_return co_await local_->next(context);
  }

  PrimaryReplica& group_;
  ListOptions range_;  ///< the part that remains to be listed
  ReadOptions options_;
  std::unique_ptr<Listing> local_;
};

std::unique_ptr<Listing> PrimaryReplica::list(const ListOptions& range,
                                              const ReadOptions& options) {
  if (!options.from.empty()) return list_from(named(options.from), range);
  return std::make_unique<Pages>(*this, range, options);
}

}  // namespace godwit::primary
