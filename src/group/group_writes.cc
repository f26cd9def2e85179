#include "group/group.h"

#include <algorithm>
#include <utility>

#include "base/suggest.h"
#include "clock/version.h"
#include "group/health.h"

namespace godwit::group {
namespace {

/// Returns true if another store may retry the write. A conditional write applies at most once.
bool goes_elsewhere(const Context& context, const Error& error, const WriteOptions& options) {
  const bool may_repeat = error.outcome() == Outcome::not_applied ||
                          (error.outcome() == Outcome::unknown && !options.expected);
  return may_repeat && goes_on(error) && context.check().has_value();
}

/// Returns the timeout for one store when another store can accept the write instead.
Duration timeout_for(Duration probe, const ClientWrite& write) {
  constexpr Bytes kSlowest = kMiB;  // bytes per second
  const Bytes size = write.body == nullptr ? 0 : write.body->rest.size.value_or(0);
  return 2 * probe + std::chrono::seconds(size / kSlowest);
}

/// Rejects a timestamp in the future, which would win over every write until that time.
Result<void> check_time(const std::optional<WallTime>& time, WallTime latest) {
  if (!time || *time <= latest) return {};
  return fail(Error(Code::invalid_argument, "the time of the write is in the future")
                  .with_hint("the time is Unix time and may be ahead by at most max_clock_drift"));
}

/// Replicates a write in the background. If that fails, the feed delivers the write.
asio::awaitable<void> push(Context context, Acks::Ask store) {
  if (!store.seems_unreachable) (void)co_await store.replicate_now(context);
}

}  // namespace

/// Returns the stores to try for a write, starting with the store in the write's region (default:
/// this node's). A multi_primary write that names a region has no fallback stores.
Result<std::vector<Member*>> Group::writers(const WriteOptions& options) const {
  GODWIT_CHECK(check_membership());
  std::vector<Member*> order = nearest(options.region);
  if (options.region.empty()) return order;
  std::vector<std::string> regions;
  for (Member* const each : members_) regions.push_back(each->replica->region());
  const auto there = std::ranges::find(order, options.region,
                                       [](const Member* each) { return each->replica->region(); });
  const bool is_bound = options_.topology == Topology::multi_primary;
  if (there != order.end()) return is_bound ? std::vector{*there} : order;
  return fail(Error(Code::invalid_argument, "no store is in the region '" + options.region + "'")
                  .with_hint(suggest(options.region, regions)));
}

Receipt Group::receipt_of(const Member& member, replica::Written written) const {
  Receipt receipt{.version = std::move(written.stamp.version),
                  .etag = std::move(written.etag),
                  .superseded = written.is_superseded};
  for (Member* const each : members_) {
    // The primary is not listed as a target.
    if (each == &member && options_.topology == Topology::primary_replica) continue;
    Ack ack = each->is_paused() ? Ack::excluded : Ack::pending;
    if (each == &member) ack = Ack::acknowledged;
    receipt.targets.push_back({each->name(), ack});
  }
  for (const auto* const each : options_.remote) {
    receipt.targets.push_back(
        {each->name(), each->self().is_paused ? Ack::excluded : Ack::pending});
  }
  return receipt;
}

Task<Receipt> Group::put(const Context& context, const std::string& key,
                         const transfer::Incoming& body, const WriteOptions& options) {
  GODWIT_CO_CHECK(check_time(options.time, world_.wall_now() + options_.max_clock_drift));
  GODWIT_CO_TRY(std::vector<Member*> order, writers(options));
  if (body.uploaded != nullptr) {
    std::ranges::partition(order, [&](auto* each) { return each->name() == body.uploaded->store; });
  }
  GODWIT_CO_TRY(transfer::BegunBody held, co_await transfer::begin_body(body));
  ClientWrite put{.key = key, .body = &held, .options = options};
  co_return co_await write_to(context, order, put);
}

Task<Receipt> Group::remove(const Context& context, const std::string& key,
                            const WriteOptions& options) {
  if (options.time) {
    co_return fail(Error(Code::unsupported, "a delete cannot have an explicit time")
                       .with_hint("omit the time"));
  }
  GODWIT_CO_TRY(const std::vector<Member*> order, writers(options));
  ClientWrite removal{.key = key, .body = nullptr, .options = options};
  co_return co_await write_to(context, order, removal);
}

Task<Uploads> Group::uploads(const Context& context, const std::string& store) {
  GODWIT_CO_TRY(std::vector<Member*> order, writers({}));
  if (!store.empty()) std::erase_if(order, [&](auto* each) { return each->name() != store; });
  Result<void> is_open = upload_elsewhere(store);
  for (Member* const member : order) {
    is_open = co_await member->replica->verifier().until_open(context);
    if (is_open) co_return Uploads{member->name(), &member->replica->uploads()};
  }
  co_return std::unexpected(is_open.error());
}

Task<Receipt> Group::write_to(const Context& context, const std::vector<Member*>& order,
                              ClientWrite& write) {
  const MonoTime begun = world_.mono_now();
  const std::string& key = write.key;
  const WriteOptions& options = write.options;
  const bool is_put = write.body != nullptr;
  GODWIT_CO_TRY(KeyRwLocks::Turn turn, co_await take_turn(context, key, options.expected));
  // Deletes and leaderless puts replace every known version. A merging put leaves other versions to
  // be merged on read, and a put at a primary keeps versions that only a former primary has.
  if (!is_put || (!options.merge && options_.topology == Topology::leaderless)) {
    GODWIT_CO_TRY(const catalog::Clock known, co_await known_of(context, key));
    write.replaced.join(known);
  }
  const Duration patience = timeout_for(options_.health_check_timeout, write);
  for (std::size_t i = 0;; ++i) {
    const bool is_last = i + 1 == order.size() || write.is_large();
    const Context patient = is_last ? context : context.with_timeout(patience);
    auto written = co_await write_at(patient, *order[i], write);
    if (written) {
      turn.end();
      auto receipt = co_await acknowledge(context, *order[i], key, *std::move(written), options);
      if (is_put) counts_.write_time.add(world_.mono_now() - begun);
      co_return receipt;
    }
    replica::Replica& replica = *order[i]->replica;
    const bool may_land = is_put && written.error().outcome() == Outcome::unknown;
    const auto& pending = replica.status().pending;
    if (may_land && !options.merge && pending.contains(key)) {
      write.replaced.raise(*pending.at(key).shows);
    }
    if (is_last || !goes_elsewhere(context, written.error(), options)) {
      co_return std::unexpected(written.error());
    }
    replica.note_failure();
    if (may_land) world_.mark("a put that was not answered is made elsewhere");
  }
}

Task<KeyRwLocks::Turn> Group::take_turn(const Context& context, const std::string& key,
                                        const std::optional<Expected>& expected) {
  if (!expected) co_return co_await turns_.beside_others(context, key);
  const bool is_only_writer =
      options_.remote.empty() || options_.topology == Topology::primary_replica;
  if (is_only_writer) co_return co_await turns_.alone(context, key);
  co_return fail(Error(Code::unsupported,
                       "conditional writes are not supported when several nodes accept writes")
                     .with_hint("keep such keys in a group with a primary"));
}

/// Makes one attempt at the store `to`.
Task<replica::Written> Group::write_at(const Context& context, const Member& to,
                                       const ClientWrite& write) {
  const WriteOptions& options = write.options;
  GODWIT_CO_CHECK(co_await prepare(context, to, write.key, options.expected));
  if (write.body == nullptr) {
    co_return co_await to.replica->remove(context, write.key, options.expected, write.replaced);
  }
  const transfer::Uploaded* const uploaded = write.body->rest.uploaded;
  if (uploaded != nullptr && uploaded->store != to.name()) {
    co_return upload_elsewhere(uploaded->store);
  }
  const replica::PutRequest request{.body = *write.body,
                                    .metadata = options.metadata,
                                    .expected = options.expected,
                                    .time = options.time,
                                    .replaced = write.replaced,
                                    .is_joined = options.merge};
  co_return co_await to.replica->put(context, write.key, request);
}

/// For a conditional write, copies the other local stores' changes of the key to `to`.
/// REQUIRES: the key's WriteTurns lock is held.
Task<void> Group::prepare(const Context& context, const Member& to, const std::string& key,
                          const std::optional<Expected>& expected) {
  if (!expected) co_return Result<void>();
  std::vector<const Member*> others;
  for (Member* const each : members_) {
    if (each != &to) others.push_back(each);
  }
  // Query stores with a pending write last: they may only be copying another store's version.
  std::ranges::stable_partition(others, [&key](const Member* each) {
    return !each->replica->status().pending.contains(key);
  });
  for (const Member* const other : others) {
    GODWIT_CO_TRY(const bool is_behind, co_await has_news(*other, to, key));
    if (is_behind) GODWIT_CO_CHECK(co_await replicate_from(context, *other, to, key));
  }
  co_return Result<void>();
}

/// Copies the state of `key` from `from` to `to`, once any in-doubt write at `from` is resolved.
Task<void> Group::replicate_from(const Context& context, const Member& from, const Member& to,
                                 const std::string& key) {
  world_.mark("a store learns what others know before it checks a condition");
  if (from.is_paused() || to.is_paused()) {
    const std::string& paused = (from.is_paused() ? from : to).name();
    co_return fail(Error(Code::unavailable, paused + " is paused, and the stores differ")
                       .with_hint("resume the store before a conditional write"));
  }
  GODWIT_CO_TRY(const catalog::FeedEntry known,
                co_await from.replica->read_resolved_key(context, key));
  co_return co_await follower(to, *from.replica).replicate_now(context, known);
}

Follower& Group::follower(const Member& member, const replica::Peer& peer) {
  return *std::ranges::find_if(all_followers_, [&](const Follower& each) {
    return &each.member() == &member && &each.peer() == &peer;
  });
}

/// Returns the versions of `key` that a write must replace in addition to those that its store
/// knows. Leaderless writes, and deletes at a primary, replace everything that the group knows. A
/// multi_primary write replaces only what its own region has seen.
Task<catalog::Clock> Group::known_of(const Context& context, const std::string& key) const {
  catalog::Clock all;
  if (options_.topology == Topology::multi_primary) co_return all;
  std::vector<replica::Peer*> others;
  const std::vector<Member*> members = members_;
  for (Member* const member : members) {
    if (!member->replica->self().may_vote) others.push_back(member->replica.get());
    GODWIT_CO_TRY(const auto record,
                  co_await member->replica->record_of(key, replica::Pending::left_out));
    all.join(record.context);
  }
  if (options_.topology == Topology::primary_replica) co_return all;
  const std::size_t asked = members_.size() - others.size();
  std::ranges::copy(remote_peers(), std::back_inserter(others));
  // At most N-W replicas lack an acknowledged write, so query N-W+1. If W is 1, query none: the
  // write must not wait for other stores, and the later timestamp wins.
  const std::size_t enough = write_quorum_for(options_.mode);
  const std::size_t without = members_.size() + options_.remote.size() - enough;
  if (enough == 1 || asked > without) co_return all;
  const Question question{.key = key,
                          .order = std::move(others),
                          .quorum = without + 1 - asked,
                          .patience = options_.health_check_timeout};
  GODWIT_CO_TRY(const Newest newest, co_await find_newest(context, question));
  all.join(newest.known);
  co_return all;
}

/// Returns true if the quorums overlap, so that a read sees all previously acknowledged writes.
bool Group::quorums_overlap() const {
  const std::size_t stores = members_.size() + options_.remote.size();
  return options_.topology == Topology::leaderless &&
         write_quorum_for(options_.mode) + options_.read_quorum > stores;
}

/// Returns the number of stores that must hold a write in `mode`.
std::size_t Group::write_quorum_for(Mode mode) const {
  if (mode == Mode::async) return 1;
  if (mode == Mode::semi_sync) return 1 + options_.min_sync_replicas;
  const auto is_there = [](const auto& member) { return !member->is_paused(); };
  const auto follows = [](const auto* remote) { return !remote->self().is_paused; };
  const auto count =
      std::ranges::count_if(members_, is_there) + std::ranges::count_if(options_.remote, follows);
  return std::max<std::size_t>(1, static_cast<std::size_t>(count));
}

/// Waits until as many stores as the mode requires hold the write that `writer` accepted.
Task<Receipt> Group::acknowledge(const Context& context, const Member& writer,
                                 const std::string& key, replica::Written written,
                                 const WriteOptions& options) {
  ++counts_.writes_to_primary;
  const Mode mode = options.mode.value_or(options_.mode);
  // A leaderless write always needs the group's write quorum, or a read could miss it.
  const std::size_t least =
      options_.topology == Topology::leaderless ? write_quorum_for(options_.mode) : 1;
  std::size_t enough = std::max(write_quorum_for(mode), least);
  std::vector<Acks::Ask> others;
  if (enough > 1 && !writer.is_paused()) {
    GODWIT_CO_TRY(others, co_await others_of(context, writer, key, mode));
    // Count again, because a store may have been paused or resumed since the write began.
    if (mode == Mode::sync) enough = std::max(1 + others.size(), least);
  }
  if (enough == 1 && options.priority == Priority::urgent && !writer.is_paused()) {
    GODWIT_CO_TRY(auto all, co_await others_of(context, writer, key, mode));
    for (Acks::Ask& each : all) tasks_.spawn(push(background(), std::move(each)));
  }
  const bool may_degrade = options_.on_insufficient_acks == OnInsufficientAcks::degrade;
  if (may_degrade) std::erase_if(others, [](const auto& each) { return each.seems_unreachable; });
  Receipt receipt = receipt_of(writer, std::move(written));
  const auto acks = std::make_shared<Acks>(enough - 1, std::move(others));
  Acks::ask(acks, tasks_, context.with_cancel(stopped_.token()));
  const auto waited = co_await acks->wait(context);
  for (const std::string& store : acks->have()) {
    const auto target = std::ranges::find(receipt.targets, store, &TargetAck::target);
    if (target != receipt.targets.end()) target->ack = Ack::acknowledged;
  }
  if (options.receipt != nullptr) *options.receipt = receipt;
  if (acks->is_enough()) co_return receipt;
  const std::string have = std::to_string(1 + acks->have().size()) + " of " +
                           std::to_string(enough) + " stores have the write";
  events_.emit({.type = EventType::insufficient_acks, .target = {}, .key = key, .message = have});
  if (may_degrade) {
    ++counts_.writes_degraded;
    co_return receipt;
  }
  // With a primary, the error code is the same whether a target failed or was too slow.
  const Code of_failures = roles_.has_primary ? Code::timed_out : Code::unavailable;
  const Code code = waited ? of_failures : waited.error().code();
  const std::string reason = acks->trouble().empty() ? "" : "; " + acks->trouble();
  co_return fail(
      Error(code, "insufficient_acks: " + have + reason)
          .with(Retry::never)
          .with(Outcome::applied)
          .with_hint("the write is kept and will be replicated when the other stores are "
                     "reachable"));
}

/// Returns the stores that can acknowledge a write of `writer` and that count for `mode`.
Task<std::vector<Acks::Ask>> Group::others_of(const Context& context, const Member& writer,
                                              const std::string& key, Mode mode) {
  GODWIT_CO_TRY(const catalog::FeedEntry known, co_await writer.replica->read_key(context, key));
  std::vector<Acks::Ask> others;
  for (Follower* const follower : followers_) {
    const Member& to = follower->member();
    if (&follower->peer() != writer.replica.get() || to.is_paused()) continue;
    auto replicate_now = [&by = *follower, known](const Context& patient) {
      return by.replicate_now(patient, known);
    };
    const bool seems_unreachable = to.health.health() == Health::unhealthy;
    others.push_back({to.name(), seems_unreachable, std::move(replicate_now)});
  }
  for (replica::RemoteReplica* const remote : options_.remote) {
    if (remote->self().is_paused) continue;
    auto replicate_now = [remote, from = writer.name(), known](const Context& patient) {
      return remote->take(patient, from, known);
    };
    const bool seems_unreachable = !remote->trouble().empty();
    others.push_back({remote->name(), seems_unreachable, std::move(replicate_now)});
  }
  std::erase_if(others, [&](const Acks::Ask& each) {
    return mode == Mode::semi_sync && role_of(each.store).is_read_replica;
  });
  for (Acks::Ask& each : others) each.timeout = role_of(each.store).sync_timeout;
  co_return others;
}

Task<void> Group::take(const Context& context, const std::string& store, const std::string& from,
                       const catalog::FeedEntry& known) {
  GODWIT_CO_TRY(const Member* const member, find(store));
  if (member->is_paused()) co_return fail(Code::unavailable, store + " is paused");
  for (Follower* const follower : followers_) {
    const bool is_asked = &follower->member() == member && follower->peer().name() == from;
    if (is_asked) co_return co_await follower->replicate_now(context, known);
  }
  co_return fail(Code::not_found, store + " does not replicate from the store '" + from + "'");
}

}  // namespace godwit::group
