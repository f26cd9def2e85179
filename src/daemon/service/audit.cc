#include "daemon/service/audit.h"

#include <fmt/format.h>

#include "base/public_enums.h"
#include "base/text.h"
#include "base/timestamp.h"
#include "daemon/service/service.h"

namespace godwit::daemon {
namespace {

using ApiArguments = std::map<std::string, std::string>;

/// Abbreviates "/api/v1/groups/{group}/targets/{target}/pause" to "targets/pause".
std::string short_path(std::string_view path) {
  std::vector<std::string_view> words;
  for (const std::string_view word : split(path, '/')) {
    if (!word.empty() && !word.starts_with('{') && word != "api" && word != "v1" &&
        word != "groups")
      words.push_back(word);
  }
  return fmt::format("{}", fmt::join(words, "/"));
}

/// Returns the values from the path, the query and the body, without secrets.
ApiArguments arguments_of(const ApiRequest& request) {
  ApiArguments all = request.path;
  if (request.body.is_object()) {
    for (const auto& [name, value] : request.body.items())
      all.try_emplace(name, value.is_string() ? value.get<std::string>() : dump(value));
  }
  all.insert(request.query.begin(), request.query.end());
  for (const char* const name : {"secret", "token"}) all.erase(name);
  return all;
}

/// Returns the key in the ID "KIND/STORE/KEY" or "KIND/WRITE/KEY" of a review item.
std::string key_of_item(std::string_view id) {
  for (int i = 0; i < 2; ++i) std::ignore = take_until(id, '/');
  return std::string(id);
}

/// Moves the arguments that name the group and the keys into `record`.
void take_subject(const config::Config& config, std::string_view route, ApiArguments& arguments,
                  AuditRecord& record) {
  const auto take = [&arguments](const char* name) -> std::optional<std::string> {
    auto entry = arguments.extract(name);
    return entry ? std::optional(std::move(entry.mapped())) : std::nullopt;
  };
  record.group = take("group").value_or("");
  record.key = take("key").value_or("");
  // A job changes no key of the group.
  if (record.key.empty() && route != "jobs") record.prefix = take("prefix");
  if (route == "review/resolve") record.key = key_of_item(arguments["id"]);
  if (route == "purge" && !record.prefix) record.prefix = "";
  const auto bucket = arguments.find(route == "buckets" ? "name" : "bucket");
  if (bucket == arguments.end() || !config.s3) return;
  const objects::BucketLocation location = config.s3->gateway.location_of(bucket->second);
  // Only the gateway knows which location a client has chosen for its bucket.
  if (config.s3->gateway.locations.empty()) record.group = location.group;
  if (record.key.empty()) {
    record.prefix = location.prefix;
  } else {
    record.key.insert(0, location.prefix);
  }
}

AuditKind audit_kind_of(std::string_view method, std::string_view route) {
  if (route == "objects") return method == "DELETE" ? AuditKind::deletion : AuditKind::write;
  const bool is_frequent = route == "replicate" || route == "links" || route == "uploads" ||
                           route == "buckets/object-tags" || route == "review/resolve";
  return is_frequent ? AuditKind::write : AuditKind::admin;
}

/// Returns the first arguments of a call, or zeros if the call has failed to decode them too.
template <class... T>
std::tuple<T...> first_arguments(const std::string& encoded) {
  codec::Decoder decoder(codec::Decoder::UnknownFields::skip, encoded.size());
  std::tuple<T...> values;
  std::apply([&](auto&... each) { decoder.read(encoded, each...); }, values);
  return decoder.result() ? values : std::tuple<T...>();
}

/// Adds the arguments of a library's call to `record`. Returns false for a call that changes
/// nothing. A write without a branch of its own is recorded by its name.
bool describe_call(const node::CallInfo& call, const std::string& encoded, AuditRecord& record) {
  const std::string_view name = call.name;
  if (name == "put" || name == "remove") {
    std::tie(record.key) = first_arguments<std::string>(encoded);
    record.kind = name == "put" ? AuditKind::write : AuditKind::deletion;
  } else if (name == "resolve") {
    const auto [id, action] = first_arguments<std::string, ReviewAction>(encoded);
    record.kind = AuditKind::write;
    record.key = key_of_item(id);
    record.add_detail("action", enum_name(action));
  } else if (name == "restore" || name == "undelete") {
    const auto [options] = first_arguments<RestoreOptions>(encoded);
    (options.is_prefix ? record.prefix.emplace() : record.key) = options.key;
    record.add_detail("at", options.at ? timestamp(*options.at) : "");
    record.add_detail("version", options.version);
    record.add_detail("remove_newer", options.remove_newer ? "true" : "");
    return !options.dry_run;
  } else if (name == "purge") {
    const auto [options] = first_arguments<PurgeOptions>(encoded);
    record.prefix = options.prefix;
    record.add_detail("before", timestamp(options.before));
    return !options.dry_run;
  } else if (name == "move_primary") {
    const auto [options] = first_arguments<MoveOptions>(encoded);
    record.add_detail("kind", enum_name(options.kind));
    record.add_detail("to", options.to);
    return !options.dry_run;
  } else if (name == "pause" || name == "resume" || name == "set_workers" || name == "repair") {
    record.add_detail("target", std::get<0>(first_arguments<std::string>(encoded)));
  } else {
    return call.kind == node::CallKind::write || name == "set_alerts";
  }
  return true;
}

}  // namespace

void audit_api_request(Service& service, const RouteInfo& route, const ApiRequest& request,
                       const Reply& reply, const gateway::AccessRecord& access) {
  if (route.access != Access::operate || route.method == "GET") return;
  const Json body = reply.body.is_object() ? reply.body : Json::object();
  const bool is_denied = reply.status == 401 || reply.status == 403;
  if (body.value("dry_run", false) || (request.path.contains("call") && !is_denied)) return;
  const std::string path = short_path(route.path);
  AuditRecord record = AuditRecord::of(access, audit_kind_of(route.method, path));
  record.operation = fmt::format("{} {}", route.method, path);
  ApiArguments arguments = arguments_of(request);
  if (path == "keys" && body.contains("name")) arguments["name"] = body.value("name", "");
  take_subject(service.config(), path, arguments, record);
  for (const auto& [name, value] : arguments) record.add_detail(name, value);
  if (reply.status >= 400) {
    const Json error = body.value("error", Json());
    record.set_error(reply.status, error.is_object() ? error.value("code", "error")
                                                     : fmt::format("status {}", reply.status));
  }
  service.audit_log().add(std::move(record));
}

void audit_library_call(const Call& request, const node::CallInfo& call,
                        const std::string& arguments, const Result<std::string>& result) {
  AuditRecord record;
  if (!describe_call(call, arguments, record)) return;
  record.operation = fmt::format("library {}", call.name);
  record.group = request.path.at("group");
  record.access_key = request.caller;
  record.address = request.exchange.head().peer;
  record.request_id = request.id;
  // A library sends a command to each shard separately.
  if (const Shard& shard = request.shard->shard(); record.key.empty() && !shard.is_whole())
    record.add_detail("shard", std::to_string(shard.index));
  if (!result) {
    const Error& error = result.error();
    const bool may_have_effect =
        error.outcome() != Outcome::not_applied || error.code() == Code::cancelled;
    record.set_error(may_have_effect ? 500 : status_of(error.code()),
                     std::string(to_string(error.code())));
  }
  request.service.audit_log().add(std::move(record));
}

}  // namespace godwit::daemon
