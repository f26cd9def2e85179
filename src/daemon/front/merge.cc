#include "daemon/front/merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/text.h"
#include "daemon/common/checks.h"
#include "daemon/common/shapes.h"

namespace godwit::daemon {
namespace {

using FieldNames = std::set<std::string_view>;

/// Numbers of which the largest counts, besides durations and times.
const FieldNames kLargest{"epoch",
                          "id",
                          "last",
                          "min_sync_replicas",
                          "newest_protocol",
                          "oldest_protocol",
                          "read_quorum",
                          "write_quorum",
                          "size",
                          "voided_cuts",
                          "workers"};
/// Values of which the smallest counts, and which are absent unless every shard has them.
const FieldNames kSmallest{"all_met",        "all_well",      "caught_up", "cleaned",
                           "copies_written", "exact",         "finished",  "healthy_count",
                           "is_complete",    "is_consistent", "last_sync", "last_sync_time",
                           "percent",        "reads_locally", "ready",     "running",
                           "total_known",    "verified",      "when"};
/// The fields that identify the subject of a list's entry.
const std::map<std::string_view, std::vector<const char*>> kSubjects{
    {"checks", {"id", "about"}},     {"etcd_members", {"endpoint"}}, {"jobs", {"id", "at"}},
    {"nodes", {"store", "release"}}, {"scrubs", {"store"}},          {"stores", {"store"}},
    {"targets", {"name", "target"}}};

/// Orders the words for a condition, so that the worst one is the largest. Other words have rank 0.
std::ptrdiff_t rank_of(const Json& word) {
  constexpr std::array kWorstFirst{"running",    "failed",   "cancelled",  "unhealthy", "degraded",
                                   "unknown",    "paused",   "syncing",    "behind",    "joining",
                                   "not_proven", "problem",  "warning",    "advice",    "away",
                                   "target",     "no_store", "no_primary", "no_quorum"};
  return kWorstFirst.end() -
         std::ranges::find_if(kWorstFirst, [&](auto each) { return word == each; });
}

void merge_field(std::string_view name, Json& sum, const Json& part);

// NOLINTBEGIN(misc-no-recursion): the responses of the API are a few levels deep

void merge_list(std::string_view name, Json& sum, const Json& part) {
  const bool is_series = name == "tasks" || name.ends_with("_ms") || name.ends_with("_per_second");
  if (is_series) {  // the samples end at the same time
    if (sum.size() > part.size()) sum.erase(sum.begin(), sum.end() - std::ssize(part));
    for (std::size_t i = 1; i <= sum.size(); ++i)
      merge_field(name, sum[sum.size() - i], part[part.size() - i]);
    return;
  }
  const auto subject = kSubjects.find(name);
  for (const Json& entry : part) {
    const auto is_same = [&](const Json& other) {
      if (subject == kSubjects.end()) return other == entry;
      return std::ranges::all_of(subject->second, [&](const char* field) {
        return other.value(field, Json()) == entry.value(field, Json());
      });
    };
    const bool may_repeat = subject != kSubjects.end() || entry.is_string();
    const auto known = may_repeat ? std::find_if(sum.begin(), sum.end(), is_same) : sum.end();
    if (known == sum.end()) {
      sum.push_back(entry);
    } else if (entry.is_object()) {
      merge_into(*known, entry);
    }
  }
}

void merge_field(std::string_view name, Json& sum, const Json& part) {
  if (sum.is_null() || part.is_null()) {
    sum = nullptr;
  } else if (sum.is_array() && part.is_array()) {
    merge_list(name, sum, part);
  } else if (sum.is_object() && (name == "current_lag_ms" || name == "replica_success_rates")) {
    for (const auto& [store, value] : part.items())
      merge_field(name.ends_with("_ms") ? name : "percent",
                  sum.emplace(store, Json(value)).first.value(), value);
  } else if (sum.is_object() && part.is_object()) {
    merge_into(sum, part);
  } else if (kSmallest.contains(name) || name == "last_cut") {  // an empty shard has no cut
    sum = std::min(sum, part);
  } else if (sum.is_boolean() || name.ends_with("_ms") || kLargest.contains(name)) {
    sum = std::max(sum, part);
  } else if (sum.is_number_integer() && part.is_number_integer()) {
    sum = sum.get<std::uint64_t>() + part.get<std::uint64_t>();
  } else if (sum.is_number() && part.is_number()) {
    sum = sum.get<double>() + part.get<double>();
  } else if (sum == "" || rank_of(part) > rank_of(sum)) {  // NOLINT(*-container-size-empty)
    sum = part;
  }
}

/// Returns true if the texts in `one` describe a worse condition than those in `other`.
bool is_worse(const Json& one, const Json& other) {
  const auto badness = [](const Json& json) {
    return std::tuple(rank_of(json.value("severity", Json())),
                      rank_of(json.value("health", Json())), !json.value("caught_up", true),
                      !json.value("met", true));
  };
  return badness(one) > badness(other);
}

/// Appends the affected shards to a message that has the figures of the first: "(shard 1; likewise
/// 2)".
std::string naming_shards(const std::string& message, const std::vector<std::size_t>& indexes) {
  std::string where = fmt::format("shard {}", indexes.front());
  if (indexes.size() > 1)
    where += fmt::format("; likewise {}", fmt::join(indexes.begin() + 1, indexes.end(), ", "));
  return fmt::format("{} ({})", message, where);
}

void sort_by_severity(Json::array_t& findings) {
  std::ranges::stable_sort(findings, std::greater(), [](const Json& finding) {
    return rank_of(finding.value("severity", Json()));
  });
}

/// Lists each problem once.
Json merge_attention(std::vector<ShardStatus>& shards) {
  std::map<std::array<std::string, 3>, std::vector<std::size_t>> affected;
  const auto subject = [](const Json& problem) {
    return std::array{problem.value("kind", ""), problem.value("target", ""),
                      problem.value("resource", "")};
  };
  Json problems = Json::array();
  for (std::size_t i = 0; i < shards.size(); ++i) {
    for (const Json& problem : shards[i].body["attention"]) {
      std::vector<std::size_t>& indexes = affected[subject(problem)];
      if (indexes.empty() || indexes.front() == i) problems.push_back(problem);
      if (indexes.empty() || indexes.back() != i) indexes.push_back(i);
    }
  }
  if (shards.size() == 1) return problems;
  for (Json& problem : problems) {
    problem["message"] = naming_shards(problem.value("message", ""), affected[subject(problem)]);
  }
  return problems;
}

/// Removes the claims that a status cannot make while a shard does not respond.
void withdraw_claims(Json& status) {
  merge_field("primary_health", status["primary_health"], "unknown");
  for (Json& target : status["targets"]) {
    target.erase("last_cut");
    target.update({{"caught_up", false},
                   {"lag_ms", nullptr},
                   {"tasks", nullptr},
                   {"note", "Unknown while a shard is not served."}});
  }
}

}  // namespace

void merge_into(Json& sum, const Json& part) {
  if (!part.is_object()) return;
  Json other = part;
  if (sum.is_null() || is_worse(other, sum)) std::swap(sum, other);
  if (other.is_null() || sum.contains("met")) return;  // a KPI is that of the worst shard
  for (const auto& [name, value] : other.items()) {
    if (sum.contains(name)) merge_field(name, sum[name], value);
    if (!sum.contains(name) && !kSmallest.contains(name)) sum[name] = value;
  }
  for (const std::string_view name : kSmallest) {
    if (!other.contains(name)) sum.erase(std::string(name));
  }
}

// NOLINTEND(misc-no-recursion)

std::vector<Attention> sharding_problems(const std::string& name,
                                         const std::vector<ShardStatus>& shards,
                                         const std::vector<std::string>& absent_nodes) {
  std::vector<std::size_t> away;
  std::set<std::string> primaries;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    if (!shards[i].is_served()) away.push_back(i);
    primaries.insert(shards[i].body.value("primary", ""));
  }
  primaries.erase("");
  std::vector<Attention> problems;
  if (!away.empty()) {
    const std::string message =
        "not served: " + shards[away.front()].body["error"].value("message", "");
    problems.push_back(describe(Problem::shard_away, {name},
                                shards.size() == 1 ? message : naming_shards(message, away)));
  }
  if (primaries.size() > 1) {
    problems.push_back(describe(
        Problem::shards_split, {name},
        fmt::format("the shards have different primaries: {}", fmt::join(primaries, ", "))));
  }
  for (const std::string& node : absent_nodes) {
    problems.push_back(describe(Problem::node_away, {.group = name, .resource = node},
                                fmt::format("the node {} cannot take shards", node)));
  }
  return problems;
}

Json merge_status(const std::string& name, std::vector<ShardStatus> shards,
                  const std::vector<Attention>& problems) {
  Json status;
  Json list = Json::array();
  for (ShardStatus& shard : shards) {
    auto& [owner, body] = shard;
    const std::string primary = body.value("primary", "");
    list.push_back({{"owner", owner}, {"primary", primary}, {"epoch", body.value("epoch", 0)}});
    if (!shard.is_served()) continue;
    merge_into(status, body);
    // Show a primary that has moved, so that a failback is offered.
    if (primary.empty() || primary == body.value("configured_primary", "")) continue;
    for (const char* const field : {"primary", "primary_region", "primary_remote"})
      status[field] = body[field];
  }
  if (status.is_null()) return shape_of_unopened(name, problems).json();
  status["attention"] = merge_attention(shards);
  for (const Attention& problem : problems) status["attention"].push_back(shape_of(problem).json());
  sort_by_severity(status["attention"].get_ref<Json::array_t&>());
  status["shards"] = std::move(list);
  std::erase_if(status["targets"].get_ref<Json::array_t&>(),
                [&](const Json& target) { return target["name"] == status["primary"]; });
  if (!std::ranges::all_of(shards, &ShardStatus::is_served)) withdraw_claims(status);
  return status;
}

void add_to_diagnosis(Json& diagnosis, const std::vector<Attention>& problems) {
  auto checks = diagnosis.value("checks", Json::array_t());
  for (const Attention& problem : problems) checks.push_back(shape_of(check_of(problem)).json());
  sort_by_severity(checks);
  if (!checks.empty()) diagnosis["severity"] = checks.front()["severity"];
  diagnosis["checks"] = std::move(checks);
}

Json merge_object_pages(const std::vector<Json>& pages, std::size_t limit) {
  std::map<std::string, Json> by_key;
  std::set<std::string> ends;  // of the pages that have a successor
  for (const Json& page : pages) {
    const Json& objects = page.at("objects");
    for (const Json& object : objects) by_key.emplace(object.value("key", ""), object);
    if (page.value("more", false) && !objects.empty()) ends.insert(objects.back().value("key", ""));
  }
  Json objects = Json::array();
  for (auto& [key, object] : by_key) {
    if (objects.size() == limit || (!ends.empty() && key > *ends.begin())) break;
    objects.push_back(std::move(object));
  }
  const bool has_more = !ends.empty() || objects.size() < by_key.size();
  return {{"objects", std::move(objects)}, {"more", has_more}};
}

std::string merge_metrics(const std::map<std::uint32_t, std::string>& texts, std::string_view own) {
  std::map<std::string, std::string> series;  // by the HELP and TYPE lines of their metric
  const auto add = [&series](std::string_view text, std::optional<std::uint32_t> shard) {
    std::string heading;
    for (std::string_view rest = text; !rest.empty();) {
      const std::string_view line = take_until(rest, '\n');
      if (line.starts_with("# HELP")) heading.clear();
      if (line.starts_with('#')) {
        heading.append(line).append("\n");
      } else if (!shard) {
        series[heading].append(line).append("\n");
      } else if (const std::size_t end = line.find_first_of("{ "); end != std::string_view::npos) {
        series[heading] += fmt::format("{}{{shard=\"{}\"{}{}\n", line.substr(0, end), *shard,
                                       line[end] == '{' ? "," : "} ", line.substr(end + 1));
      }
    }
  };
  for (const auto& [shard, text] : texts) add(text, shard);
  add(own, std::nullopt);
  std::string all;
  for (const auto& [heading, lines] : series) all += heading + lines;
  return all;
}

}  // namespace godwit::daemon
