#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/suggest.h"
#include "base/text.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/scopes.h"
#include "daemon/service/service.h"
#include "daemon/service/shapes.h"
#include "node/session/admin.h"

namespace godwit::daemon {
namespace {

/// Logs a successful operator action on a target and returns 204, or returns the action's error.
Result<Reply> action_reply(Call& call, const Result<void>& result) {
  GODWIT_CHECK(result);
  log_action(call);
  return Reply{.status = 204};
}

Task<Reply> pause(Call& call) {
  co_return action_reply(call, co_await Dispatcher(call).run<node::pause>(call.path["target"]));
}

Task<Reply> resume(Call& call) {
  co_return action_reply(call, co_await Dispatcher(call).run<node::resume>(call.path["target"]));
}

Task<Reply> remove_target(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  co_return action_reply(call, co_await Groups::remove_target(*group, call.path["target"]));
}

Task<Reply> set_workers(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  const auto workers = call.body["workers"].get<std::size_t>();
  co_return action_reply(call, co_await Groups::set_workers(*group, call.path["target"], workers));
}

/// Returns the entry [stores.`name`]. Fails if the config file (`on_disk`) and the
/// running config give that store different URLs, since the request is then ambiguous.
Result<StoreSpec> store_of(const Call& call, const config::Config& on_disk,
                           const std::string& name) {
  const auto& stores = call.service.config().stores;
  const auto store = stores.find(name);
  if (store == stores.end()) {
    std::vector<std::string> names;
    for (const auto& [other, spec] : stores) names.push_back(other);
    return fail(Error(Code::invalid_argument, fmt::format("there is no [stores.{}]", name))
                    .with_hint(on_disk.stores.contains(name)
                                   ? "the store is new in the config: reload the config first"
                                   : suggest(name, names)));
  }
  const auto now = on_disk.stores.find(name);
  const std::string url = store->second.to_url();
  if (now == on_disk.stores.end() || now->second.to_url() == url) return store->second;
  return fail(
      Error(Code::precondition_failed,
            fmt::format("the location of [stores.{}] has changed since the daemon started with {}",
                        name, url))
          .with_hint("restart the daemon, then run `godwit status` for the remaining steps"));
}

/// Returns the config entry for the store at `url`.
std::optional<StoreConfig> entry_of(const config::Config& on_disk, const std::string& group,
                                    const std::string& url) {
  const auto found = std::ranges::find(on_disk.groups, group, &GroupConfig::name);
  if (found == on_disk.groups.end()) return std::nullopt;
  const auto store = std::ranges::find(found->stores, url, &StoreConfig::url);
  if (store == found->stores.end()) return std::nullopt;
  return *store;
}

/// Returns `target` with the name and the location of [stores.`name`].
StoreConfig at_store(StoreConfig target, const config::Config& on_disk, const std::string& name,
                     const StoreSpec& store) {
  target.name = name;
  target.region = on_disk.regions.contains(name) ? on_disk.regions.at(name) : name;
  target.url = store.to_url();
  target.secrets = store.secrets;
  if (on_disk.catalogs.contains(name)) target.catalog = on_disk.catalogs.at(name);
  return target;
}

/// Returns `target` with the request's fields as overrides.
StoreConfig with_fields_of(const Call& call, StoreConfig target) {
  if (call.body.contains("priority")) target.priority = call.body["priority"].get<int>();
  if (call.body.contains("is_read_replica")) {
    target.is_read_replica = call.body["is_read_replica"].get<bool>();
  }
  return target;
}

Task<Reply> add_target(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  GODWIT_CO_TRY(const config::Config on_disk, co_await call.service.read_config());
  GODWIT_CO_TRY(const StoreSpec store, store_of(call, on_disk, field(call, "store")));
  GODWIT_CO_CHECK(co_await call_group(call, node::check_single_node));
  const auto entry = entry_of(on_disk, group->config->name, store.to_url());
  const StoreConfig target = entry.value_or(at_store({}, on_disk, field(call, "store"), store));
  GODWIT_CO_CHECK(co_await groups_of(call).add_target(*group, with_fields_of(call, target)));
  std::string note = "initial sync started; godwit status shows the progress";
  if (!entry) note += "\nalso add the target to the config, so that it remains after a restart";
  co_return Reply{.status = 201, .body = {{"note", std::move(note)}}};
}

/// Returns the new target that replaces `old`. Without an entry in the config, it inherits the
/// settings of `old`.
Result<StoreConfig> successor_of(const Call& call, const GroupConfig& running,
                                 const config::Config& on_disk, const std::string& old) {
  const std::string name = field(call, "with");
  GODWIT_TRY(const StoreSpec store, store_of(call, on_disk, name));
  const StoreConfig* const configured = running.find_store(old);
  const StoreConfig target =
      at_store(configured == nullptr ? StoreConfig() : *configured, on_disk, name, store);
  return entry_of(on_disk, running.name, target.url).value_or(target);
}

/// Adds the store that the request names and retires the target. Returns the report's note.
Task<std::string> replace_with_other(Call& call, ServedGroup& group, bool is_dry_run) {
  const std::string old = call.path["target"];
  GODWIT_CO_TRY(const config::Config on_disk, co_await call.service.read_config());
  GODWIT_CO_TRY(const StoreConfig added, successor_of(call, *group.config, on_disk, old));
  const auto check = [&](node::Session& session) {
    return session.admin().targets().check_successor(old, added.name);
  };
  GODWIT_CO_CHECK(co_await group.host->call(check));
  if (!is_dry_run) {
    GODWIT_CO_CHECK(co_await groups_of(call).add_target(group, added));
    GODWIT_CO_CHECK(co_await Groups::retire_target(group, old));
  }
  co_return fmt::format(
      "{0} becomes a target, and is filled while writes continue.\n"
      "{1} stays until the group can do without it, and keeps its objects.\n"
      "Edit the config too, or a restart undoes this: {2}.",
      added.name, old,
      old == group.config->configured_primary
          ? fmt::format("name the current primary in `primary`, and list {} in `targets`",
                        added.name)
          : fmt::format("list {} instead of {} in `targets`", added.name, old));
}

/// Declares the target's store new and empty. Returns the report's note.
Task<std::string> replace_in_place(Call& call, ServedGroup& group, bool is_dry_run) {
  const std::string target = call.path["target"];
  const auto action = is_dry_run ? node::check_replaceable : node::replace_target;
  GODWIT_CO_TRY(const std::uint64_t abandoned, co_await group.host->call(action, target));
  std::string note = fmt::format(
      "The store at the URL of {} counts as new, and is filled while writes continue.\n"
      "A new disk must be mounted first, or the disk under the mount point is filled.",
      target);
  if (const Shard& shard = call.shard->shard(); abandoned > 0) {
    note +=
        fmt::format("\nNo other available store holds {} of the old store's writes{}.", abandoned,
                    shard.is_whole() ? "" : fmt::format(" in shard {}", shard.index));
  }
  co_return note;
}

Task<Reply> replace_target(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  const bool is_dry_run = call.body.value("dry_run", true);
  const bool is_in_place = field(call, "with").empty();
  if (!is_in_place) GODWIT_CO_CHECK(co_await call_group(call, node::check_single_node));
  const auto replace = is_in_place ? replace_in_place : replace_with_other;
  GODWIT_CO_TRY(const std::string note, co_await replace(call, *group, is_dry_run));
  if (!is_dry_run) log_action(call);
  co_return Reply{.body = {{"dry_run", is_dry_run}, {"note", note}}};
}

/// Like `in_every_shard`, but keeps each distinct line of the shards' notes.
Task<Reply> with_all_notes(Call& call, const Route& route) {
  std::vector<Reply> replies = co_await replies_of_all_shards(call, route);
  std::vector<std::string> lines;
  for (const Reply& reply : replies) {
    if (reply.status != 200) co_return reply;
    for (const std::string note = reply.body.value("note", "");
         const auto line : split(note, '\n')) {
      if (std::ranges::count(lines, line) == 0) lines.emplace_back(line);
    }
  }
  replies.front().body["note"] = fmt::to_string(fmt::join(lines, "\n"));
  co_return replies.front();
}

}  // namespace

std::vector<Route> target_routes() {
  const std::string all = "/api/v1/groups/{group}/targets";
  const std::string target = all + "/{target}";
  const auto operate = Access::operate;
  return {
      {.method = "POST",
       .path = all,
       .access = operate,
       .handler = add_target,
       .scope = in_every_shard,
       .summary = "Adds a target and starts its initial sync; omitted fields come from the config",
       .response = "Added",
       .input = Input::json,
       .fields = {{.name = "store", .required = true, .help = "a name from [stores] in the config"},

                  {.name = "priority", .type = Type::count, .help = "failover order, lowest first"},
                  {.name = "is_read_replica",
                   .type = Type::boolean,
                   .help = "true: never promote this target"}}},
      {.method = "DELETE",
       .path = target,
       .access = operate,
       .handler = remove_target,
       .scope = in_every_shard,
       .summary = "Removes a target and discards its queue; the store keeps its objects"},
      {.method = "POST",
       .path = target + "/replace",
       .access = operate,
       .handler = replace_target,
       .scope = with_all_notes,
       .placement = at_target,
       .summary = "Replaces a target's store with a new one, and fills it while writes continue",
       .response = "Replaced",
       .input = Input::json,
       .fields = {{.name = "with",
                   .help = "a name from [stores] (default: the new store has the old store's URL)"},
                  {.name = "dry_run",
                   .type = Type::boolean,
                   .help = "true (default): report the plan without changing anything"}}},
      {.method = "POST",
       .path = target + "/pause",
       .access = operate,
       .handler = pause,
       .placement = at_this_node,
       .summary = "Pauses replication to a target, also across restarts; writes are queued"},
      {.method = "POST",
       .path = target + "/resume",
       .access = operate,
       .handler = resume,
       .placement = at_this_node,
       .summary = "Resumes replication to a target"},
      {.method = "PUT",
       .path = target + "/workers",
       .access = operate,
       .handler = set_workers,
       .scope = in_every_shard,
       .placement = at_target,
       .summary = "Sets the maximum number of concurrent copies, until the next restart",
       .input = Input::json,
       .fields = {{.name = "workers", .type = Type::count, .required = true, .help = "1 to 768"}}}};
}

}  // namespace godwit::daemon
