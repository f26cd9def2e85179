#include "sim/primaries_run.h"
#include "sim/takers.h"

namespace godwit::sim {

Result<PrimariesScenario> parse_primaries_scenario(const std::string& toml,
                                                   const std::string& file) {
  PrimariesScenario scenario;
  scenario.name = scenario_name(file);
  const Takers run = {{"conflicts", choice<ConflictPolicy>(
                                        scenario.conflicts,
                                        {{"last_write_wins", ConflictPolicy::last_write_wins},
                                         {"first_write_wins", ConflictPolicy::first_write_wins}})},
                      {"leaderless", yes_or_no(scenario.leaderless)},
                      {"nodes", yes_or_no(scenario.nodes)},
                      {"lost", share(scenario.lost)},
                      {"regions", count(scenario.regions)},
                      {"keys", count(scenario.keys)},
                      {"clients", count(scenario.clients)},
                      {"calls", count(scenario.calls)},
                      {"processes", count(scenario.processes)},
                      {"removals", share(scenario.removals)},
                      {"reads", share(scenario.reads)},
                      {"conditions", share(scenario.conditions)},
                      {"new_disks", share(scenario.new_disks)},
                      {"others", share(scenario.others)},
                      {"outages", share(scenario.outages)},
                      {"late", share(scenario.late)},
                      {"clocks", share(scenario.clocks)},
                      {"crashes", share(scenario.crashes)},
                      {"emptied", share(scenario.emptied)},
                      {"keep_versions", duration(scenario.keep_versions)},
                      {"moves", share(scenario.moves)},
                      {"ruins", share(scenario.ruins)}};
  const Takers takers = {{"about", text(scenario.about)},
                         {"primaries", table(run, file)},
                         {"calls", calls(scenario.calls_fail, file)}};
  GODWIT_CHECK(take_all(toml, takers, file));
  return scenario;
}

}  // namespace godwit::sim
