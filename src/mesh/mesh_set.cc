#include "mesh/mesh_set.h"

#include <fmt/core.h>

namespace godwit::mesh {

using namespace std::chrono_literals;

MeshSet::MeshSet(World& world, std::span<const log::ReplicaSet::Setup> stores,
                 std::optional<Network> network, const MeshOptions& options,
                 const MeshStore::Parts& parts)
    : world_(world),
      options_(options),
      failures_(parts.failures),
      network_(std::move(network)),
      facts_{stores.front().options.replica.store, world.random()},
      loops_(world.executor()) {
  MeshStore::Parts own = parts;
  own.peers = std::bind_front(&MeshSet::peers, this);
  own.on_change = std::bind_front(&MeshSet::update, this);
  for (const log::ReplicaSet::Setup& store : stores)
    stores_.emplace_back(world, own, store, options.stores);
  if (network_) facts_.settings = network_->settings;
}

Task<void> MeshSet::start(const Context& context) {
  constexpr Duration kOpeningPatience = log::kHandoverTime + 2s;
  for (MeshStore& store : stores_) connect(store);
  if (network_) set_remote(network_->stores);
  for (MeshStore& store : stores_) loops_.spawn(store.run(background_));
  const auto has_tried_all = [this] { return std::ranges::none_of(stores_, &Peer::is_opening); };
  const auto has_store = [this] { return std::ranges::any_of(stores_, &MeshStore::group); };
  GODWIT_CO_CHECK(
      co_await changed_.wait_until(context, [&] { return has_tried_all() || has_store(); }));
  std::ignore = co_await changed_.wait_until(context.with_timeout(kOpeningPatience), has_tried_all);
  if (!has_store()) co_return fail(*stores_.front().fault());
  awaits_openings_ = false;
  update();
  // A short job should see the writes of the earlier jobs, whichever stores those have reached.
  std::ignore = co_await changed_.wait_until(context.with_timeout(2s), [this] {
    return network_ || std::ranges::all_of(pullers_, [](const Puller& puller) {
             return !puller.store().is_available() || !puller.source().is_available() ||
                    puller.read_all_at() >= puller.store().doubted_since();
           });
  });
  co_return context.check();
}

asio::awaitable<void> MeshSet::close(Duration patience) {
  stop_.cancel();
  co_await loops_.join();
  for (MeshStore& store : stores_) loops_.spawn(store.close(patience));
  co_await loops_.join();
}

asio::awaitable<void> MeshSet::drain(const Context& context) {
  constexpr Duration kPatience = 10s;
  std::uint64_t last_progress = 0;
  for (MonoTime moved = world_.mono_now(); world_.mono_now() < moved + kPatience;) {
    std::uint64_t work = 0;
    std::uint64_t progress = 0;
    for (const Peer* const store : peers()) {
      if (!store->is_available()) continue;
      const Report report = store->report();
      progress += report.store.bytes + report.merged;
      if (find(store->name())) work += report.unfinished;
      for (const MeshStore& source : stores_) {
        if (source.is_available()) work += source.report().backlogs[store->name()].keys;
      }
    }
    if (std::exchange(last_progress, progress - work) != progress - work) moved = world_.mono_now();
    if (work == 0) break;
    if (!co_await context.sleep(10ms)) break;
  }
}

// The stores.

std::vector<MeshStore*> MeshSet::nearest(const std::string& region) {
  const std::string& wanted = region.empty() ? options_.stores.group.region : region;
  std::vector<MeshStore*> order;
  for (MeshStore& store : stores_) order.push_back(&store);
  std::ranges::stable_sort(order, {}, [&wanted](const MeshStore* store) {
    return std::tuple(store->group() == nullptr, store->fault() != nullptr,
                      store->options().replica.region != wanted);
  });
  return order;
}

Result<MeshStore*> MeshSet::find(const std::string& name) {
  const auto found = std::ranges::find(stores_, name, &Peer::name);
  if (found != stores_.end()) return &*found;
  return fail(Code::not_found, fmt::format("this process serves no store '{}'", name));
}

std::vector<Peer*> MeshSet::peers() {
  std::vector<Peer*> all;
  for (MeshStore& store : stores_) all.push_back(&store);
  for (RemoteStore& store : remote_) all.push_back(&store);
  return all;
}

void MeshSet::connect(Peer& source) {
  for (MeshStore& store : stores_) {
    if (&store == &source) continue;
    Puller& puller = pullers_.emplace_back(world_, store, source, failures_,
                                           std::bind_front(&MeshSet::update, this));
    loops_.spawn(puller.run(background_));
  }
}

void MeshSet::set_remote(const std::vector<log::NodeAddress>& addresses) {
  const auto name_in = [](const log::NodeAddress& address) { return address.store.replica.store; };
  const auto log_change = [this, is_start = remote_.empty()](const char* text, const Peer& store) {
    if (!is_start) failures_.sink().write(LogLevel::info, text, {{"store", store.name()}});
  };
  for (auto next = remote_.begin(); next != remote_.end();) {
    const auto store = next++;
    if (std::ranges::count(addresses, store->name(), name_in) > 0) continue;
    for (auto after = pullers_.begin(); after != pullers_.end();) {
      const auto puller = after++;
      if (&puller->source() != &*store) continue;
      former_pullers_.splice(former_pullers_.end(), pullers_, puller);
      puller->stop();
    }
    former_remote_.splice(former_remote_.end(), remote_, store);
    store->disconnect();
    log_change("a store has left the group", *store);
  }
  for (const log::NodeAddress& address : addresses) {
    if (std::ranges::count(remote_, name_in(address), &Peer::name) > 0) continue;
    RemoteStore& store = remote_.emplace_back(world_, facts_, network_->transports, address,
                                              std::bind_front(&MeshSet::update, this));
    connect(store);
    loops_.spawn(store.run(background_));
    log_change("a store has joined the group", store);
  }
  update();
}

/// Decides which stores are complete, and which may vote.
void MeshSet::update() {
  // Of the other holders of a write that a store has acknowledged and lost, one is among this many.
  const std::size_t others = stores_.size() + remote_.size() - 1;
  const std::size_t witnesses = options_.write_quorum == 1 ? 1 : others + 2 - options_.write_quorum;
  for (MeshStore& store : stores_) {
    if (store.session().cancelled() || store.group()->replica().importer().is_adopting()) continue;
    std::size_t read = 0;
    std::size_t voters = 0;
    bool has_read_reachable = true;
    for (const Puller& puller : pullers_) {
      if (&puller.store() != &store) continue;
      const bool has_read = puller.read_all_at() >= store.doubted_since();
      read += has_read ? 1 : 0;
      voters += has_read && puller.has_read_voter() ? 1 : 0;
      const Peer& source = puller.source();
      // A hung store of this process never ends its opening.
      const bool is_awaited = source.is_opening() && (awaits_openings_ || !find(source.name()));
      has_read_reachable &= has_read || !(source.is_available() || is_awaited);
    }
    if (read == others) store.rules().knows_own_writes = true;
    if (read == others || voters >= witnesses) store.grant_vote();
    store.is_complete |= store.progress().may_vote || (has_read_reachable && read > 0);
  }
  for (const RemoteStore& store : remote_)
    has_agreed_ |= !store.news().release.empty() && !store.mismatch();
  for (Puller& puller : pullers_) puller.wake();
  changed_.notify_all();
}

Result<void> MeshSet::check_unique() const {
  const auto witness = std::ranges::find_if(remote_, &RemoteStore::reaches_clone);
  if (witness == remote_.end()) return {};
  return fail(
      Error(Code::unavailable,
            fmt::format("'{}' reaches another process under the name '{}' (a cloned machine?)",
                        witness->name(), facts_.store))
          .with(Outcome::not_applied)
          .with_hint(
              "stop the clone, or give it an empty data_dir, an empty store and a new name"));
}

Task<void> MeshSet::await_admission(const Context& context) {
  const auto is_recognized = [this] {
    return std::ranges::none_of(remote_, &RemoteStore::awaits_recognition);
  };
  if (world_.mono_now() < introduced_)
    std::ignore = co_await changed_.wait_until(context.with_deadline(introduced_), is_recognized);
  const auto is_decided = [this] {
    return std::ranges::none_of(remote_, &RemoteStore::reaches_other_process) || !check_unique();
  };
  if (Result<void> decided = co_await changed_.wait_until(context, is_decided); !decided)
    co_return fail(std::move(decided).error().with(Outcome::not_applied));
  for (const RemoteStore& store : remote_) {
    if (has_agreed_ || !store.mismatch()) continue;
    co_return fail(Error(Code::unavailable, store.mismatch()->message())
                       .with(Outcome::not_applied)
                       .with_hint("use the same config on all nodes"));
  }
  co_return check_unique();
}

Task<void> MeshSet::await_complete(const Context& context, const MeshStore& store) {
  const auto is_decided = [&store] { return store.is_complete || !store.is_available(); };
  std::ignore =
      co_await changed_.wait_until(context.with_timeout(store.options().check_timeout), is_decided);
  if (context.cancel().cancelled()) co_return context.check();
  co_return store.check_complete();
}

Task<void> MeshSet::await_records(const Context& context, MeshStore& store,
                                  const std::string& prefix) {
  const auto copy_from = [&](Peer& source) -> Task<void> {
    ChangeQuery query{.reader = store.name(), .after = {}, .merged = {}, .records = prefix};
    for (bool has_more = true; has_more;) {
      GODWIT_CO_TRY(const ChangePage page, co_await source.changes(context, query));
      for (const KeyVersions& offer : page.keys)
        GODWIT_CO_CHECK(co_await store.merge(context, source, offer));
      query.after = page.end;
      has_more = page.has_more;
    }
    co_return Result<void>();
  };
  for (Peer* const source : peers()) {
    if (store.is_complete || !source->is_available() || !source->report().is_complete) continue;
    // After an error, another store or the end of the initial sync can still supply the records.
    if (co_await copy_from(*source)) co_return Result<void>();
  }
  co_return co_await await_complete(context, store);
}

// Quorums.

Task<std::vector<MeshSet::Answer>> MeshSet::gather(const Context& context, const std::string& key,
                                                   std::optional<std::size_t> quorum) {
  const std::vector<Peer*> all = peers();
  std::vector<Answer> answers;
  std::size_t votes = 0;
  std::optional<Error> last_error;
  CancelSource has_enough(context.cancel());
  const Context limited = context.with_cancel(has_enough.token())
                              .with_timeout(quorum ? all.front()->options().check_timeout : 1s);
  const auto ask = [&](Peer& store) -> asio::awaitable<void> {
    Result<Vote> vote = co_await store.vote(limited, key, /*pins=*/false);
    if (!vote) {
      last_error = std::move(vote).error();
      co_return;
    }
    answers.push_back({&store, std::move(vote->state)});
    if (vote->may_vote && ++votes == quorum) has_enough.cancel();
  };
  // Another process may have written to a store that this one cannot reach, so its catalog is no
  // vote.
  std::vector<MeshStore*> failing;
  for (MeshStore* const store : nearest()) {
    if (store->fault() != nullptr && !store->is_paused()) failing.push_back(store);
    if (store->is_available() && limited.check()) co_await ask(*store);
  }
  TaskGroup calls(world_.executor());
  for (RemoteStore& store : remote_) {
    if (limited.check() && (quorum || store.is_available())) calls.spawn(ask(store));
  }
  co_await calls.join();
  // A store may have returned since its last check. Its health changes without a signal.
  while (quorum && votes < *quorum && !failing.empty() && limited.check()) {
    for (MeshStore* const store : failing) store->check_soon();
    if (!co_await limited.sleep(250ms)) break;
    for (MeshStore* const store : std::exchange(failing, {})) {
      if (!store->is_available()) {
        failing.push_back(store);
        continue;
      }
      co_await ask(*store);
    }
  }
  GODWIT_CO_CHECK(context.check());
  if (!quorum || votes >= *quorum || answers.size() == all.size()) co_return answers;
  Error error(Code::unavailable,
              fmt::format("no quorum: {} stores must respond, but only {} did{}", *quorum, votes,
                          answers.size() > votes ? ", apart from new stores" : ""));
  if (last_error) error = std::move(error).caused_by(*last_error);
  co_return fail(std::move(error).with(Outcome::not_applied).with(Retry::later));
}

std::size_t MeshSet::write_quorum_for(Mode mode) {
  std::size_t quorum = mode == Mode::async ? 1 : 1 + options_.min_sync_replicas;
  if (mode == Mode::sync) {
    const std::vector<Peer*> all = peers();
    quorum = all.size() - static_cast<std::size_t>(std::ranges::count_if(all, &Peer::is_paused));
  }
  // A leaderless write always needs the group's quorum, or a read could miss the write.
  if (options_.topology == Topology::leaderless)
    return mode == Mode::sync ? std::max(quorum, options_.write_quorum) : options_.write_quorum;
  return std::max<std::size_t>(quorum, 1);
}

/// One push to all stores.
struct MeshSet::Delivery {
  Push push;
  Acks acks = {};
  std::size_t running = 0;
  ConditionVariable changed = {};
};

asio::awaitable<void> MeshSet::deliver(Peer& store, std::shared_ptr<Delivery> delivery) {
  constexpr Bytes kMinBytesPerSecond = 256 * kKiB;
  const std::vector<Sibling>& versions = delivery->push.keys.front().versions;
  const Bytes size = versions.empty() ? 0 : versions.front().row.body().size();
  const Context limited = background_.with_timeout(store.options().sync_timeout +
                                                   std::chrono::seconds(size / kMinBytesPerSecond));
  if (Result<void> taken = co_await store.take(limited, delivery->push); taken) {
    delivery->acks.stores.push_back(store.name());
  } else {
    delivery->acks.last_error = std::move(taken).error().with_context(store.name());
  }
  --delivery->running;
  delivery->changed.notify_all();
}

asio::awaitable<MeshSet::Acks> MeshSet::push(const Context& context, Push push,
                                             std::size_t needed) {
  std::vector<Peer*> stores = peers();
  std::erase_if(stores, [&push](const Peer* store) {
    return store->name() == push.writer || store->is_paused();
  });
  // The calls to a hung store must not pile up. Such a store pulls the write later, unless too few
  // of the others take the write, because the store may have returned since its last check.
  const auto away = std::ranges::stable_partition(stores, &Peer::is_available);
  const std::span available(stores.begin(), away.begin());
  const auto delivery = std::make_shared<Delivery>(std::move(push));
  const auto send = [&](std::span<Peer* const> receivers) {
    delivery->running += receivers.size();
    for (Peer* const store : receivers) loops_.spawn(deliver(*store, delivery));
  };
  const auto lacks_receivers = [&] {
    return delivery->acks.stores.size() + delivery->running < needed;
  };
  const auto is_held = [&] { return delivery->acks.stores.size() >= needed; };
  send(available);
  std::ignore = co_await delivery->changed.wait_until(
      context, [&] { return is_held() || lacks_receivers(); });
  if (lacks_receivers()) send(away);
  std::ignore = co_await delivery->changed.wait_until(
      context, [&] { return is_held() || delivery->running == 0; });
  co_return delivery->acks;
}

Task<void> MeshSet::confirm(const Context& context, MeshStore& writer, const std::string& key) {
  const std::size_t needed = write_quorum_for(options_.mode) - 1;
  if (needed == 0) co_return Result<void>();
  GODWIT_CO_TRY(KeyVersions state, co_await writer.read(context, key));
  const Acks acks = co_await push(context, {writer.name(), {std::move(state)}}, needed);
  co_return acks.check(context, needed);
}

Result<void> MeshSet::Acks::check(const Context& context, std::size_t needed) const {
  if (stores.size() >= needed) return {};
  std::string message = fmt::format("insufficient_acks: {} of {} stores have the write",
                                    stores.size() + 1, needed + 1);
  if (last_error) message += "; " + last_error->message();
  const Result<void> in_time = context.check();
  return fail(
      Error(in_time ? Code::unavailable : in_time.error().code(), std::move(message))
          .with(Reason::insufficient_acks)
          .with(Retry::never)
          .with(Outcome::applied)
          .with_hint(
              "the write is kept and will be replicated when the other stores are reachable"));
}

}  // namespace godwit::mesh
