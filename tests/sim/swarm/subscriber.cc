#include "sim/swarm/subscriber.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sim/swarm/hostile.h"
#include "support/scripted_transport.h"

namespace godwit::swarm {
namespace {

using Received = Subscriber::Event;

bool is_creation(const Received& event) { return event.name.starts_with("ObjectCreated"); }

bool is_plain(const Subscriber::Events& events) {
  return std::ranges::all_of(events, &std::string::empty, &Received::version);
}

std::string line_of(const Received& event) {
  return fmt::format("{} {} {} {}", event.sequencer, event.name, short_id(event.version),
                     event.etag);
}

/// Returns the event that a subscriber takes for the key's state. REQUIRES: `events` is not empty.
const Received& newest_of(const Subscriber::Events& events) {
  return *std::ranges::max_element(events, {}, &Received::sequencer);
}

/// Returns the versions and markers that a subscriber believes to exist, except null versions.
std::set<std::string> announced_versions(const Subscriber::Events& events) {
  std::set<std::string> ids;
  for (const Received& event : events) ids.insert(event.version);
  for (const Received& event : events) {
    if (event.name == "ObjectRemoved:Delete" || event.version.empty()) ids.erase(event.version);
  }
  return ids;
}

/// Returns the rule that the events of a key break, given one of its final reads, or "".
std::string check_final_read(const Operation& read, const Subscriber::Events& events,
                             const Client& client) {
  const std::vector<ShownVersion>& shown = read.response.versions;
  if (read.request.verb == Verb::list_versions) {
    std::set<std::string> listed;
    for (const ShownVersion& version : shown) listed.insert(version.id);
    listed.erase(kNullId);
    if (listed != announced_versions(events)) return "the events add up to other versions";
  }
  if (read.request.verb != Verb::get || !is_plain(events)) return "";
  const bool exists = !events.empty() && is_creation(newest_of(events));
  const std::string announced = exists ? client.content_of(newest_of(events).etag) : "";
  return announced == (shown.empty() ? "" : shown.front().content)
             ? ""
             : "the last event is not the key's final state";
}

/// Returns true if an earlier epoch has written the key of `read`. If a failover has lost that
/// write, no event retracts its announcement.
bool has_earlier_epoch(const Operation& read, const History& history) {
  return std::ranges::any_of(history, [&](const Operation& other) {
    return other.is_write() && other.request.key == read.request.key && other.epoch < read.epoch;
  });
}

/// Returns the rule that the events of a key break, given one of its requests, or "".
std::string check_request(const Operation& operation, const Subscriber::Events& events,
                          const Client& client, bool is_exact) {
  const Verb verb = operation.request.verb;
  const Status status = operation.response.status;
  const auto is_announced = [&](const std::string& content) {
    return std::ranges::any_of(events, [&](const Received& event) {
      return is_creation(event) && client.content_of(event.etag) == content;
    });
  };
  const bool is_rejected = status == Status::refused || status == Status::declined;
  if (verb == Verb::put && is_rejected && is_announced(operation.request.value))
    return "a put without effect is announced";
  if ((!is_exact && !operation.is_final) || !operation.is_decided()) return "";
  if (verb == Verb::put && operation.is_ok() && !is_announced(operation.request.value))
    return "an acknowledged put is not announced";
  for (const ShownVersion& version : operation.response.versions) {
    if (!operation.is_write() && !version.content.empty() && !is_announced(version.content))
      return "a version that was read is not announced";
    if (operation.is_final && version.id != kNullId &&
        std::ranges::count(events, version.id, &Received::version) == 0)
      return "a final version or marker is not announced";
  }
  if (!operation.is_final || (!is_exact && has_earlier_epoch(operation, client.history())))
    return "";
  return check_final_read(operation, events, client);
}

}  // namespace

std::unique_ptr<http::Transport> Subscriber::connect(World& world) {
  const auto respond = [this, &world](const test::Asked& asked) {
    const std::uint64_t luck = is_down_ ? 0 : world.random() % 10;
    if (luck > 0) receive(asked.body);
    return test::ScriptedResponse{.status = luck > 1 ? 200U : 503U};
  };
  auto transport = std::make_unique<test::ScriptedTransport>(world, respond);
  transport->delay = std::chrono::milliseconds(200);
  return transport;
}

void Subscriber::receive(const std::string& json) {
  const auto field = [&json](std::string_view name) {
    const std::size_t at = json.find(fmt::format(R"("{}":")", name));
    if (at == std::string::npos) return std::string();
    const std::size_t first = at + name.size() + 4;
    return json.substr(first, json.find('"', first) - first);
  };
  Event event{field("eventName"), field("versionId"), field("eTag"), field("sequencer")};
  if (story_.tells_everything())
    story_.add(fmt::format("event    {} {}", field("key"), line_of(event)));
  const std::string key = field("key");
  Events& events = events_[key.substr(0, key.find(kSuffixMark))];
  event.is_late = !events.empty() && event.sequencer <= newest_of(events).sequencer;
  events.push_back(std::move(event));
}

asio::awaitable<bool> Subscriber::subscribe(sim::Cluster::Node& node) {
  test::S3Request request{
      "PUT", "/docs?notification",
      fmt::format("<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:::{}</Queue>"
                  "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>"
                  "</QueueConfiguration></NotificationConfiguration>",
                  kWebhook)};
  const test::S3Response response = co_await node.s3->send(std::move(request));
  co_return response.status == 200;
}

std::vector<Violation> Subscriber::check(const Client& client, bool is_exact) {
  for (const Operation& operation : client.history()) {
    if (operation.request.bucket != "docs" || operation.request.key.empty()) continue;
    Events events = events_[operation.request.key];
    // A subscriber ignores an event unless its sequencer is the key's highest so far.
    if (is_exact) std::erase_if(events, [](const Event& event) { return event.is_late; });
    const std::string rule = check_request(operation, events, client, is_exact);
    if (rule.empty()) continue;
    std::string details = operation.to_string();
    for (const Event& event : events)
      details += fmt::format("\n    {} {}", line_of(event),
                             is_creation(event) ? client.content_of(event.etag) : "");
    return {{rule, details}};
  }
  return {};
}

}  // namespace godwit::swarm
