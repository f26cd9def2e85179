#include "node/session/admin.h"

#include "objects/uploads_table.h"

namespace godwit::node {
namespace {

Result<void> check_has_primary(const Session& session) {
  if (session.has_primary()) return {};
  return fail(
      Error(Code::unsupported, "the group has no primary and no targets")
          .with_hint(
              "all stores accept writes; to change the stores, edit `replicas` in the config"));
}

}  // namespace

Result<void> check_single_node(Session& session) {
  GODWIT_CHECK(check_has_primary(session));
  if (session.admin().other_nodes().empty()) return {};
  return fail(
      Error(Code::unsupported, "the config lists the regions of a group with several nodes")
          .with_hint("edit the config on all nodes, then run `godwit config reload --all`"));
}

Task<void> add_target(Session& session, const StoreConfig& target) {
  GODWIT_CO_CHECK(check_single_node(session));
  co_return co_await add_local_target(session, target);
}

Task<void> add_local_target(Session& session, const StoreConfig& target) {
  GODWIT_CO_CHECK(check_has_primary(session));
  co_return co_await session.admin().targets().add(session.context({}), target);
}

Task<void> remove_target(Session& session, const std::string& target) {
  GODWIT_CO_CHECK(check_single_node(session));
  co_return co_await session.admin().targets().remove(session.context({}), target);
}

Result<void> retire_target(Session& session, const std::string& target) {
  GODWIT_CHECK(check_has_primary(session));
  return session.admin().targets().retire(target);
}

Task<std::uint64_t> check_replaceable(Session& session, const std::string& target) {
  GODWIT_CO_CHECK(check_has_primary(session));
  co_return co_await session.admin().targets().check_replaceable(session.context({}, "replace"),
                                                                 target);
}

Task<std::uint64_t> replace_target(Session& session, const std::string& target) {
  GODWIT_CO_CHECK(check_has_primary(session));
  co_return co_await session.admin().targets().replace(session.context({}, "replace"), target);
}

Result<void> set_role(Session& session, const StoreConfig& target) {
  GODWIT_CHECK(check_has_primary(session));
  session.admin().targets().set_role(target);
  return {};
}

Task<void> pause(Session& session, const std::string& target) {
  co_return co_await session.admin().targets().pause(session.context({}), target);
}

Task<void> resume(Session& session, const std::string& target) {
  co_return co_await session.admin().targets().resume(session.context({}), target);
}

Result<void> set_workers(Session& session, const std::string& target, std::size_t workers) {
  GODWIT_CHECK(check_workers(target, workers));
  return session.admin().targets().set_workers(target, workers);
}

Result<void> suspend_reads(Session& session, const std::string& target) {
  GODWIT_CHECK(check_has_primary(session));
  return session.admin().targets().set_reads_suspended(target, true);
}

Result<void> resume_reads(Session& session, const std::string& target) {
  GODWIT_CHECK(check_has_primary(session));
  return session.admin().targets().set_reads_suspended(target, false);
}

Result<void> set_alerts(Session& session, const AlertLimits& alerts) {
  if (alerts.lag.value_or(Duration::zero()) < Duration::zero()) {
    return fail(Code::invalid_argument, "alerts.lag is negative");
  }
  session.admin().set_alerts(alerts);
  return {};
}

Result<void> renew_nodes(Session& session, const NodeLink& nodes) {
  return session.admin().other_nodes().renew(nodes);
}

Task<std::uint64_t> expire_uploads(Session& session, Duration age) {
  constexpr Duration kRequestTimeout = std::chrono::minutes(1);
  const Context context = session.streaming_context({}, "expire-uploads");
  const objects::UploadTable uploads({.group = &session.group(),
                                      .context = context,
                                      .timeout = kRequestTimeout,
                                      .has_primary = session.has_primary()});
  const Result<std::uint64_t> expired = co_await uploads.sweep(age);
  session.admin().failures().record({"expire incomplete uploads", ""}, expired);
  if (age != Duration::zero()) co_await session.admin().upkeep().expire_copies(context, age);
  co_return expired.value_or(0);
}

Task<std::vector<StoreProbe>> probe(Session& session) {
  co_return co_await session.group().probe(session.streaming_context({}, "probe"));
}

Task<MoveReport> move_primary(Session& session, const MoveOptions& options) {
  GODWIT_CO_CHECK(check_has_primary(session));
  const Duration timeout = 2 * options.patience + session.call_timeout();
  co_return co_await session.admin().failover().move_primary(
      session.context(timeout, options.request_id), options);
}

Task<void> pause_failover(Session& session) {
  GODWIT_CO_CHECK(check_has_primary(session));
  co_return co_await session.admin().failover().pause_failover(session.context({}));
}

Task<void> resume_failover(Session& session) {
  GODWIT_CO_CHECK(check_has_primary(session));
  co_return co_await session.admin().failover().resume_failover(session.context({}));
}

Task<void> resume_writes(Session& session) {
  GODWIT_CO_CHECK(check_has_primary(session));
  co_return co_await session.admin().failover().resume_writes(session.context({}));
}

Task<void> set_configured_primary(Session& session, const std::string& store) {
  GODWIT_CO_CHECK(check_has_primary(session));
  session.admin().failover().set_configured_primary(store);
  co_return Result<void>();
}

Task<ExternalChange> import_change(Session& session, const std::string& key,
                                   const ChangeHint& hint) {
  co_return co_await session.admin().upkeep().import_change(session.context({}, "import"), key,
                                                            hint);
}

Task<ScanReport> scan(Session& session, Duration timeout) {
  co_return co_await session.admin().upkeep().scan(session.context(timeout, "scan"));
}

Task<std::uint64_t> replicate(Session& session, const std::string& key, Priority priority) {
  co_return co_await session.admin().upkeep().begin_job(session.context({}, "replicate"), key,
                                                        priority);
}

Task<ReviewPage> review(Session& session, const ReviewQuery& query) {
  co_return co_await session.admin().archive().review(session.context({}, "review"), query);
}

Task<std::vector<ObjectVersion>> versions(Session& session, const std::string& key) {
  co_return co_await session.group().local_view().versions_of(session.context({}, "versions"), key);
}

Task<PurgeReport> purge(Session& session, const PurgeOptions& options) {
  const Context context = session.streaming_context({}, "purge");
  co_return co_await session.admin().archive().purge(context, options);
}

}  // namespace godwit::node
