#include <utility>

#include "daemon/monitoring/doctor.h"
#include "daemon/monitoring/exposure.h"
#include "daemon/service/api.h"
#include "daemon/service/dispatcher.h"
#include "daemon/service/forwarding.h"
#include "daemon/service/service.h"
#include "node/session/admin.h"
#include "node/stores/witness_opener.h"

namespace godwit::daemon {
namespace {

enum class Probing : std::uint8_t { no, yes };

Task<GroupFacts> group_facts(const Context& context, const ServedGroup& group, Service& service,
                             Probing probing) {
  const Dispatcher calls(service, {group.config->name});
  GODWIT_CO_TRY(GroupView seen, co_await observe_group(service, calls));
  GroupFacts facts{.config = *group.config,
                   .detects = group.detect.any(),
                   .problems = std::move(seen.problems),
                   .open = seen.status.has_value()};
  if (!seen.status) co_return facts;
  facts.status = *std::move(seen.status);
  facts.last_drill = std::move(seen.last_drill);
  if (probing == Probing::no) co_return facts;
  // The shards of one node probe the same stores.
  std::set<std::string> nodes;
  for (std::uint32_t index = 0; index < seen.shards.size(); ++index) {
    if (!seen.shards[index] || !seen.shards[index]->status) continue;
    if (!nodes.insert(service.router().addresses().owner_of(index).node).second) continue;
    GODWIT_CO_TRY(const auto probes, co_await calls.ask<node::probe>(index));
    combine(facts.probes, probes);
  }
  if (facts.config.coordinator.url.empty()) co_return facts;
  facts.witness = co_await node::probe_witness(context, facts.config);
  co_return facts;
}

Task<Reply> diagnosis_reply(Call& call, Probing probing) {
  Service& service = call.service;
  const std::string only = call.via_group.empty() ? call.argument("group") : call.via_group;
  if (!only.empty()) GODWIT_CO_CHECK(service.groups().find(only));
  const Context context = Context(service.world()).with_cancel(call.exchange.stopping());
  Facts facts{.node = service.node_facts(), .groups = {}};
  auto measure = [&disk = service.world().disk(), data_dir = service.config().node.data_dir] {
    return disk.space(data_dir);
  };
  if (const auto space = co_await run_blocking(service.world(), std::move(measure)))
    facts.node.space = *space;
  for (const auto& [name, group] : service.groups().all()) {
    if (!only.empty() && only != name) continue;
    GODWIT_CO_TRY(facts.groups.emplace_back(),
                  co_await group_facts(context, group, service, probing));
  }
  facts.exposure = find_open_ports(service.config());
  if (probing == Probing::yes) {
    const auto stores = co_await find_public_versions(context, service.config());
    facts.exposure.insert(facts.exposure.end(), stores.begin(), stores.end());
  }
  std::erase_if(facts.exposure, [&only](const CheckResult& finding) {
    return !only.empty() && !finding.group.empty() && finding.group != only;
  });
  Reply reply{.body = shape(examine(facts))};
  reply.body["probed"] = probing == Probing::yes;
  co_return reply;
}

Task<Reply> diagnose(Call& call) { return diagnosis_reply(call, Probing::no); }
Task<Reply> diagnose_and_probe(Call& call) { return diagnosis_reply(call, Probing::yes); }

}  // namespace

std::vector<Route> doctor_routes() {
  const std::vector<Argument> query = {{.name = "group", .help = "check only this group"}};
  return {{.method = "GET",
           .path = "/api/v1/doctor",
           .handler = diagnose,
           .placement = at_this_node,
           .summary = "Checks the configuration and current state; most severe findings first",
           .response = "Diagnosis",
           .query = query},
          {.method = "POST",
           .path = "/api/v1/doctor",
           .access = Access::operate,
           .handler = diagnose_and_probe,
           .placement = at_this_node,
           .summary = "Runs the checks and probes each store with a small object under .godwit/",
           .response = "Diagnosis",
           .query = query}};
}

}  // namespace godwit::daemon
