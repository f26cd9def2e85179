#include <utility>

#include "daemon/api.h"
#include "daemon/doctor.h"
#include "daemon/request.h"
#include "daemon/service.h"

namespace godwit::daemon {
namespace {

enum class Probing : std::uint8_t { no, yes };

NodeFacts node_facts(Service& service) {
  const ApiConfig& api = service.config().api;
  const auto at = parse_listen(api.listen);
  const MonoTime now = service.world().mono_now();
  NodeFacts node{.now = service.world().wall_now(),
                 .reachable = at && !at->is_loopback(),
                 .has_tokens = !api.read_token.empty() || !api.operate_token.empty(),
                 .has_tls = !api.certificate_file.empty(),
                 .up = now - service.began()};
  if (const auto scraped = service.scraped()) node.since_scrape = now - *scraped;
  return node;
}

/// Collects a group's facts. Blocks.
Result<void> fill(const ServedGroup& group, Probing probing, GroupFacts& facts) {
  GODWIT_TRY(facts.status, group.store->status());
  facts.last_scan_error = group.last_scan_error();
  facts.last_drill = group.drills->last();
  if (probing == Probing::no) return {};
  GODWIT_TRY(facts.probes, group.store->probe());
  return {};
}

std::vector<ClusterFacts> clusters_named(PostgresClusters& clusters, const std::string& only) {
  std::vector<ClusterFacts> all;
  for (const auto& [name, served] : clusters.all()) {
    if (!only.empty() && only != name) continue;
    const auto open = clusters.find(name);
    patroni::Status status =
        open ? (*open)->cluster->status() : patroni::Status{.trouble = open.error().message()};
    all.push_back({name, std::move(status.state), std::move(status.trouble)});
  }
  return all;
}

/// A snapshot of a group, taken when the request arrived.
struct GroupSnapshot {
  const ServedGroup* group;
  std::shared_ptr<const ReplicationConfig> config;
  bool is_open;
};

Task<Reply> answer(Call& call, Probing probing) {
  Service& service = call.service;
  const std::string only = call.argument("group");
  std::vector<ClusterFacts> clusters = clusters_named(service.postgres(), only);
  if (!only.empty() && clusters.empty()) GODWIT_CO_CHECK(service.groups().find(only));
  std::vector<GroupSnapshot> patients;
  for (const auto& [name, group] : service.groups().all()) {
    if (only.empty() || only == name) patients.push_back({&group, group.config, !!group.store});
  }
  auto gather = [&world = service.world(), data_dir = service.config().node.data_dir, patients,
                 probing, node = node_facts(service),
                 clusters = std::move(clusters)]() mutable -> Result<Json> {
    Facts facts{.node = node, .groups = {}, .clusters = std::move(clusters)};
    if (const auto space = world.disk().space(data_dir)) facts.node.space = *space;
    for (const GroupSnapshot& patient : patients) {
      GroupFacts& each =
          facts.groups.emplace_back(GroupFacts{.config = *patient.config,
                                               .detects = patient.group->detect.any(),
                                               .open = patient.is_open});
      if (each.open) GODWIT_CHECK(fill(*patient.group, probing, each));
    }
    return shape(examine(facts));
  };
  Reply reply;
  auto found = co_await service.calls().slow(std::move(gather));
  if (!found) co_return std::unexpected(std::move(found).error());
  reply.body = *std::move(found);
  reply.body["probed"] = probing == Probing::yes;
  co_return reply;
}

Task<Reply> diagnose(Call& call) { co_return co_await answer(call, Probing::no); }
Task<Reply> diagnose_and_probe(Call& call) { co_return co_await answer(call, Probing::yes); }

}  // namespace

std::vector<Route> doctor_routes() {
  const std::vector<Argument> query = {{.name = "group", .help = "check only this group"}};
  return {{.method = "GET",
           .path = "/api/v1/doctor",
           .work = diagnose,
           .summary = "Checks the configuration and current state; most severe findings first",
           .answer = "Diagnosis",
           .query = query},
          {.method = "POST",
           .path = "/api/v1/doctor",
           .access = Access::operate,
           .work = diagnose_and_probe,
           .summary = "Runs the checks and probes each store with a small object under .godwit/",
           .answer = "Diagnosis",
           .query = query}};
}

}  // namespace godwit::daemon
