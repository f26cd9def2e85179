#include "service/shapes.h"

#include <charconv>

#include "base/duration.h"
#include "base/timestamp.h"
#include "service/attention.h"

namespace godwit::service {

Json shape(const Attention& attention) {
  Json json{{"kind", attention.kind}, {"message", attention.message}};
  if (!attention.target.empty()) json["target"] = attention.target;
  if (!attention.todo.empty()) json["todo"] = attention.todo;
  return json;
}

Json shape(const GroupStatus& status, const ReplicationConfig& config,
           const std::string& scan_trouble) {
  Json json = Json::parse(to_json(status));
  json["configured_primary"] = config.primary.name;
  const std::vector<PrimaryStore> remote = config.remote_stores();
  json["primary_remote"] = std::ranges::count(remote, status.primary, &PrimaryStore::name) > 0;
  for (std::size_t i = 0; i < status.targets.size(); ++i) {
    const TargetStatus& target = status.targets[i];
    json["targets"][i]["note"] = note_of(target, status);
    json["targets"][i]["compared"] = comparison_of(target, status.at);
  }
  json["attention"] = Json::array();
  for (const Attention& each : attention_of(status, config, scan_trouble)) {
    json["attention"].push_back(shape(each));
  }
  return json;
}

Json shape(const Receipt& receipt) {
  Json targets = Json::array();
  for (const TargetAck& ack : receipt.targets) {
    targets.push_back({{"target", ack.target}, {"ack", enum_name(ack.ack)}});
  }
  return {{"version", receipt.version.to_text()},
          {"etag", receipt.etag},
          {"superseded", receipt.superseded},
          {"targets", std::move(targets)}};
}

Json shape(const ReviewPage& page) {
  Json items = Json::array();
  for (const ReviewItem& item : page.items) {
    Json json{{"id", item.id},
              {"kind", to_string(item.kind)},
              {"key", item.key},
              {"store", item.store},
              {"region", item.region},
              {"reason", item.reason},
              {"size", item.size},
              {"written", timestamp(item.written)},
              {"since", timestamp(item.since)},
              {"tries", item.tries}};
    if (item.next_try) json["next_try"] = timestamp(*item.next_try);
    items.push_back(std::move(json));
  }
  return {{"items", std::move(items)}, {"skipped", page.skipped}};
}

Json shape(const ObjectVersion& version) {
  Json json{{"key", version.key},
            {"id", version.id},
            {"size", version.size},
            {"written", timestamp(version.written)}};
  if (version.replaced) json["replaced"] = timestamp(*version.replaced);
  return json;
}

Json shape(const RestoreStep& step) {
  Json json{{"key", step.key}, {"action", step.version ? "restore" : "remove"}};
  if (step.version) json["version"] = shape(*step.version);
  if (step.error) json["error"] = step.error->to_string();
  return json;
}

Json shape(const MoveReport& report) {
  Json at_risk = Json::array();
  for (const WriteAtRisk& write : report.at_risk) {
    at_risk.push_back(
        {{"key", write.key}, {"version", write.version.to_text()}, {"removal", write.removal}});
  }
  return {{"from", report.from},           {"to", report.to},
          {"epoch", report.epoch},         {"kind", enum_name(report.kind)},
          {"lacking", report.lacking},     {"backfilled", report.backfilled},
          {"at_risk", std::move(at_risk)}, {"exact", report.exact}};
}

Json shape(const ListEntry& entry) {
  return {{"key", entry.key},
          {"size", entry.size},
          {"etag", entry.etag},
          {"modified", timestamp(entry.modified)}};
}

Result<std::optional<Duration>> duration_argument(const std::string& name,
                                                  const std::string& text) {
  if (text.empty()) return std::nullopt;
  auto duration = parse_duration(text);
  if (!duration) return fail(std::move(duration).error().because_of("'" + name + "'"));
  return *duration;
}

Result<std::optional<Version>> version_argument(const std::string& name, const std::string& text) {
  if (text.empty()) return std::nullopt;
  auto version = Version::parse(text);
  if (!version) return fail(std::move(version).error().because_of("'" + name + "'"));
  return *std::move(version);
}

std::uint64_t count_argument(const Call& call, const std::string& name, std::uint64_t fallback) {
  const std::string text = call.argument(name);
  std::from_chars(text.data(), text.data() + text.size(), fallback);
  return fallback;
}

std::string field(const Call& call, const std::string& name) {
  const auto found = call.body.find(name);
  return found == call.body.end() ? std::string() : found->get<std::string>();
}

}  // namespace godwit::service
