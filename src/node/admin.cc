#include "node/admin.h"

#include <fmt/format.h>

#include <utility>

#include "node/settings.h"
#include "objects/uploads_table.h"
#include "repair/review.h"
#include "transfer/gc.h"

namespace godwit::node {
namespace {

/// Aborts the store's own multipart uploads that are older than `age`. Returns the last error.
Task<void> abort_native_uploads(const Context& context, Store& store, Duration age) {
  struct LastError final : transfer::Observer {
    void on_event(const transfer::Event& event) override {
      if (event.error != nullptr) result = std::unexpected(*event.error);
    }
    void on_start(const transfer::Progress& /*progress*/) override {}
    Result<void> result;
  };
  const std::string all_keys;
  LastError errors;
  GODWIT_CO_CHECK(
      co_await transfer::gc(context, store, all_keys, age, transfer::Run::real, errors));
  co_return errors.result;
}

/// Returns the number of writes of `target` that no other complete and available store holds.
asio::awaitable<std::uint64_t> writes_only_at(const Context& context,
                                              const group::ReplicaSet& replicas,
                                              const replica::Peer& target) {
  const catalog::VersionVector own = target.self().clock;
  catalog::VersionVector elsewhere;
  const std::vector<replica::Peer*> peers = replicas.peers();
  for (replica::Peer* const peer : peers) {
    if (peer == &target || replicas.is_unavailable(*peer) ||
        group::sync_progress_of(replicas, *peer))
      continue;
    // Ask, because the peer's last report can be older than the writes that it has sent here.
    const Context limited = context.with_timeout(replicas.options().health_check_timeout);
    const auto feed = co_await peer->read_feed(limited, catalog::kEndOfFeed, 1);
    if (feed) elsewhere.join(feed->clock);
  }
  co_return elsewhere.lacks_of(own);
}

/// Fails if the group has used the name of `target` with other settings. The group keeps a removed
/// store open, and would ignore the new settings.
Result<void> check_unchanged(Session& session, const StoreConfig& target, const Member& wanted) {
  const auto used = session.used_stores().find(target.name);
  if (used == session.used_stores().end()) return {};
  GODWIT_TRY(const Member before, member_of(used->second));
  const bool keeps_region = target.region.empty() || target.region == used->second.region;
  if (before.spec.to_url() == wanted.spec.to_url() && before.spec.secrets == wanted.spec.secrets &&
      before.catalog == wanted.catalog && keeps_region)
    return {};
  return fail(Error(Code::precondition_failed,
                    fmt::format("'{}' was previously used with another URL, region, catalog or "
                                "credentials",
                                target.name))
                  .with_hint("choose another name, or add the target to the config and restart"));
}

}  // namespace

Result<void> check_single_node(Session& session) {
  GODWIT_CHECK(session.with_primary());
  if (session.stores().options().remote.empty()) return {};
  return fail(
      Error(Code::unsupported, "the config lists the regions of a group with several nodes")
          .with_hint("edit the config on all nodes, then run `godwit config reload --all`"));
}

Task<void> add_target(Session& session, const StoreConfig& target) {
  GODWIT_CO_CHECK(check_single_node(session));
  co_return co_await add_local_target(session, target);
}

Task<void> add_local_target(Session& session, const StoreConfig& target) {
  GODWIT_CO_TRY(auto* const group, session.with_primary());
  const Context context = session.context({});
  GODWIT_CO_TRY(const Member member, member_of(target));
  GODWIT_CO_CHECK(co_await session.opener().check_location(member));
  const Result<void> unchanged = check_unchanged(session, target, member);
  const bool is_member = session.stores().replicas().find(target.name).has_value();
  if (!is_member) GODWIT_CO_CHECK(unchanged);
  if (is_member && unchanged && session.membership().keep(target.name)) co_return Result<void>();
  GODWIT_CO_TRY(auto store, session.opener().open(member));
  const group::GroupOptions& options = session.stores().options();
  session.catalogs().place(
      home_of(session.world(), options.data_dir, options.group, member, session.hosting()));
  group::ReplicaStore replica{target.name, target.region, std::move(store)};
  GODWIT_CO_CHECK(co_await group->add_target(context, std::move(replica), role_of(target)));
  session.used_stores().try_emplace(target.name, target);
  session.links().set_setting(read_replica_setting(target.name),
                              fmt::to_string(target.is_read_replica));
  GODWIT_CO_TRY(const group::Member* const added, session.stores().replicas().find(target.name));
  co_await session.opener().try_create(context, member, added->replica->store());
  co_return Result<void>();
}

Task<void> remove_target(Session& session, const std::string& target) {
  GODWIT_CO_TRY(auto* const group, session.with_primary());
  GODWIT_CO_CHECK(check_single_node(session));
  co_return co_await group->remove_target(session.context({}), target);
}

Result<void> retire_target(Session& session, const std::string& target) {
  GODWIT_CHECK(session.with_primary());
  return session.membership().retire(target);
}

Task<std::uint64_t> check_replaceable(Session& session, const std::string& target) {
  GODWIT_CO_TRY(auto* const group, session.with_primary());
  const group::ReplicaSet& replicas = session.stores().replicas();
  GODWIT_CO_TRY(const group::Member* const member, replicas.find(target));
  const Context context = session.context({}, "replace");
  const std::uint64_t writes = co_await writes_only_at(context, replicas, *member->replica);
  if (target == group->primary()) {
    co_return fail(Error(Code::not_found, fmt::format("'{}' is the primary, not a target", target))
                       .with_hint("run `godwit failover` or `godwit switchover` first"));
  }
  const bool is_lost =
      member->health.health() == Health::unhealthy || member->replica->readiness().lacks_objects;
  if (writes == 0 || is_lost) co_return writes;
  co_return fail(
      Error(Code::precondition_failed,
            fmt::format("'{}' works, and no other available store holds {} of its writes", target,
                        writes))
          .with_hint("make the other stores available, and wait until they have caught up"));
}

Task<std::uint64_t> replace_target(Session& session, const std::string& target) {
  GODWIT_CO_TRY(const std::uint64_t abandoned, co_await check_replaceable(session, target));
  GODWIT_CO_TRY(group::Member* const member, session.stores().replicas().find(target));
  GODWIT_CO_CHECK(co_await session.stores().replace_store(*member));
  co_return abandoned;
}

Result<void> set_role(Session& session, const StoreConfig& target) {
  GODWIT_CHECK(session.with_primary());
  session.stores().replicas().set_role(target.name, role_of(target));
  return {};
}

Task<void> pause(Session& session, const std::string& target) {
  const auto group = session.with_primary();
  if (group) co_return co_await (*group)->pause_target(session.context({}), target);
  co_return co_await session.stores().pause(target);
}

Task<void> resume(Session& session, const std::string& target) {
  const auto group = session.with_primary();
  if (group) co_return co_await (*group)->resume_target(session.context({}), target);
  co_return co_await session.stores().resume(target);
}

Result<void> set_workers(Session& session, const std::string& target, std::size_t workers) {
  GODWIT_CHECK(check_workers(target, workers));
  return session.stores().set_workers(target, workers);
}

Result<void> set_alerts(Session& session, const AlertLimits& alerts) {
  if (alerts.lag.value_or(Duration::zero()) < Duration::zero()) {
    return fail(Code::invalid_argument, "alerts.lag is negative");
  }
  session.stores().set_alerts(alerts);
  return {};
}

Result<void> renew_nodes(Session& session, const NodeLink& nodes) {
  const http::TlsOptions tls{.certificate_file = nodes.certificate_file,
                             .key_file = nodes.key_file};
  return session.links().renew(tls, nodes.token);
}

Task<std::uint64_t> expire_uploads(Session& session, Duration age) {
  constexpr Duration kRequestTimeout = std::chrono::minutes(1);
  const group::ReplicaSet& replicas = session.stores().replicas();
  const objects::UploadTable uploads({.group = &session.group(),
                                      .context = session.streaming_context({}, "expire-uploads"),
                                      .timeout = kRequestTimeout,
                                      .has_primary = replicas.roles().has_primary});
  const Result<std::uint64_t> expired = co_await uploads.sweep(age);
  replicas.failures().record({"expire incomplete uploads", ""}, expired);
  // A crash during a copy leaves a native upload. In an embedded store, all such uploads are
  // godwit's. In a bucket, they cannot be distinguished from the uploads of other programs.
  const std::vector<group::Member*> members = replicas.members();
  for (group::Member* const member : members) {
    Store& store = member->replica->store();
    if (age == Duration::zero() || !store.capabilities().no_late_writes) continue;
    const Context context = session.context(kRequestTimeout, "expire-uploads");
    const Result<void> aborted = co_await abort_native_uploads(context, store, age);
    replicas.failures().record({"expire incomplete copies", member->name()}, aborted);
  }
  co_return expired.value_or(0);
}

Task<std::vector<StoreProbe>> probe(Session& session) {
  co_return co_await session.group().probe(session.streaming_context({}, "probe"));
}

Task<MoveReport> move_primary(Session& session, const MoveOptions& options) {
  GODWIT_CO_TRY(auto* const group, session.with_primary());
  const Duration timeout = 2 * options.patience + session.call_timeout();
  co_return co_await group->move_primary(session.context(timeout, options.request_id), options);
}

Task<void> pause_failover(Session& session) {
  GODWIT_CO_TRY(auto* const group, session.with_primary());
  co_return co_await group->pause_failover(session.context({}), true);
}

Task<void> resume_failover(Session& session) {
  GODWIT_CO_TRY(auto* const group, session.with_primary());
  co_return co_await group->pause_failover(session.context({}), false);
}

Task<void> set_configured_primary(Session& session, const std::string& store) {
  GODWIT_CO_TRY(auto* const group, session.with_primary());
  group->set_configured_primary(store);
  co_return Result<void>();
}

Task<ExternalChange> import_change(Session& session, const std::string& key,
                                   const ChangeHint& hint) {
  co_return co_await session.stores().import_change(session.context({}, "import"), key, hint);
}

Task<ScanReport> scan(Session& session, Duration timeout) {
  co_return co_await session.stores().scan(session.context(timeout, "scan"));
}

Task<std::uint64_t> replicate(Session& session, const std::string& key, Priority priority) {
  co_return co_await session.jobs().begin(session.context({}, "replicate"), key, priority);
}

Task<ReviewPage> review(Session& session, const ReviewQuery& query) {
  co_return co_await repair::review(session.context({}, "review"), session.stores(), query);
}

Task<std::vector<ObjectVersion>> versions(Session& session, const std::string& key) {
  co_return co_await session.group().local_view().versions_of(session.context({}, "versions"), key);
}

Task<PurgeReport> purge(Session& session, const PurgeOptions& options) {
  const Context context = session.streaming_context({}, "purge");
  replica::Replica& home = *session.stores().replicas().home().replica;
  co_return co_await home.history().purge(context, options);
}

}  // namespace godwit::node
