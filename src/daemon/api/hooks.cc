#include <fmt/format.h>

#include <utility>

#include "daemon/changes/s3_events.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/service.h"

namespace godwit::daemon {
namespace {

/// Returns the response's JSON entry for a bucket event that was ignored for the reason `why`.
Json ignored_event(const S3Event& event, const std::string& why) {
  return {{"event", event.name}, {"key", event.keys.front()}, {"why", why}};
}

/// Strips the store's prefix from a bucket's object key. Returns nullopt if the key lacks it.
std::optional<std::string> key_in_store(const StoreSpec& store, const std::string& key) {
  if (!key.starts_with(store.prefix) || key.size() == store.prefix.size()) return std::nullopt;
  return key.substr(store.prefix.size());
}

struct ClassifiedEvents {
  std::vector<Change> changes;  ///< only for stores that accept writes
  Json ignored = Json::array();
};

/// A store that contains an event's object, and the object's key in that store.
struct Holder {
  std::string name;
  std::string key;
};

std::vector<Holder> holders_of(const config::DetectConfig& detect, const S3Event& event,
                               bool& has_bucket) {
  std::vector<Holder> holders;
  for (const auto& [name, store] : detect.places) {
    const bool is_whole_service = store.name == "*";
    if (store.scheme != "s3" || (store.name != event.bucket && !is_whole_service)) continue;
    has_bucket = true;
    for (const std::string& key : event.keys) {
      std::optional<std::string> inner = key_in_store(store, key);
      if (!inner) continue;
      if (is_whole_service && !key.starts_with(".godwit/")) inner->insert(0, event.bucket + "/");
      holders.push_back({name, *std::move(inner)});
    }
  }
  return holders;
}

Change change_of(const S3Event& event, const std::string& key) {
  if (event.removes) return {.key = key, .absence = Absence::is_removal, .etag = ""};
  Change change{.key = key, .absence = Absence::never_removal};
  if (!event.etag.empty()) change.etag = event.etag;
  return change;
}

/// Classifies `event` as a change or as ignored. `primaries` has the primary of each shard,
/// which is empty if all stores accept writes.
Result<void> classify(const config::DetectConfig& detect, const std::vector<std::string>& primaries,
                      const S3Event& event, ClassifiedEvents& classified) {
  bool has_bucket = false;
  const auto holders = holders_of(detect, event, has_bucket);
  if (!has_bucket) {
    return fail(Error(Code::invalid_argument,
                      fmt::format("no store of this group is in the bucket '{}'", event.bucket))
                    .with_hint("send the bucket's events to the group that uses the bucket"));
  }
  if (!event.changes) {
    classified.ignored.push_back(ignored_event(event, "the event changes no object"));
    return {};
  }
  std::string why = "the key is outside the prefix of every store";
  bool is_queued = false;
  const Shard shards{.count = static_cast<std::uint32_t>(primaries.size())};
  for (const Holder& holder : holders) {
    const std::string& primary = primaries[shards.index_of(holder.key)];
    if (holder.key.starts_with(".godwit/")) {
      why = "the object is internal to godwit";
    } else if (!primary.empty() && holder.name != primary && holder.name != detect.primary) {
      why = fmt::format("'{}' is a target: external changes to targets are ignored", holder.name);
    } else {
      classified.changes.push_back(change_of(event, holder.key));
      is_queued = true;
    }
  }
  if (!is_queued) classified.ignored.push_back(ignored_event(event, why));
  return {};
}

/// Logs an SNS confirmation link for an operator to open. The daemon never fetches received URLs.
Reply subscription(Call& call, const S3Notification& notification) {
  call.service.log().line(LogLevel::warning,
                          "SNS requests a subscription confirmation: open the link if you expect "
                          "the request",
                          call.path["group"],
                          {{"topic", notification.topic}, {"link", notification.link}});
  return Reply{
      .body = {{"queued", 0},
               {"subscription",
                {{"topic", notification.topic},
                 {"confirm", notification.link},
                 {"what_to_do",
                  "open the link to confirm; godwit never requests URLs that it receives"}}}}};
}

Task<Reply> s3_hook(Call& call) {
  GODWIT_CO_TRY(ServedGroup * group, find_group(call));
  if (!group->detect.webhook) {
    co_return fail(Error(Code::precondition_failed, "webhooks are not enabled for this group")
                       .with_hint("add detect_changes = \"webhook\" to the group"));
  }
  GODWIT_CO_TRY(const std::string body, co_await call.exchange.read_body(kMaxNotificationBytes));
  GODWIT_CO_TRY(const S3Notification notification, parse_s3_notification(body));
  if (notification.kind == S3Message::subscription) co_return subscription(call, notification);
  const Dispatcher shards(call);
  std::vector<std::string> primaries;
  for (const auto statuses = co_await shards.each<node::calls::node_status>();
       const auto& status : statuses) {
    if (!status) co_return fail(status.error());
    primaries.push_back(status->primary);
  }
  ClassifiedEvents classified;
  // Queue all events or none, because a sender resends the whole message after an error.
  for (const S3Event& event : notification.events) {
    GODWIT_CO_CHECK(classify(group->detect, primaries, event, classified));
  }
  const std::size_t queued = classified.changes.size();
  GODWIT_CO_CHECK(co_await shards.run<shard_calls::offer>(classified.changes));
  co_return Reply{.body = {{"queued", queued}, {"ignored", std::move(classified.ignored)}}};
}

}  // namespace

std::vector<Route> hook_routes() {
  return {{.method = "POST",
           .path = "/api/v1/groups/{group}/hooks/s3",
           .access = Access::hook,
           .handler = s3_hook,
           .summary = "Receives S3 event notifications (AWS, SNS, MinIO, Ceph RGW) for the group",
           .response = "Heard",
           .query = {{.name = "secret",
                      .help = "the group's hook_secret, for senders that cannot set a header"}},
           .input = Input::bytes}};
}

}  // namespace godwit::daemon
