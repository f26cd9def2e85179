#include <memory>

#include "cli/common/command.h"
#include "patroni/drills.h"
#include "patroni/setup.h"
#include "pg_cli/app.h"
#include "pg_cli/patroni_cluster.h"
#include "pg_cli/patroni_view.h"
#include "world/disk.h"

namespace godwit::pg {

using namespace cli;

namespace {

struct PatroniArguments {
  ClusterChoice choice;
  std::string to;
  std::string user;
  bool yes = false;
  bool dry_run = false;
};

/// Prints the candidates for promotion. Fails if `to`, or with an empty `to` every standby, is
/// ineligible, or if etcd could not record the promotion.
Task<void> print_plan(Session& session, const patroni::MemberApi& api,
                      const PatroniCluster& cluster, std::string to) {
  GODWIT_CO_CHECK(co_await patroni::check_election(session.context(), *cluster.etcd));
  GODWIT_CO_TRY(const std::vector<patroni::Candidate> candidates,
                co_await patroni::query_candidates(session.context(), api, cluster.state));
  GODWIT_CO_CHECK(patroni::check_candidates(cluster.state, candidates, to));
  print_result(session, plan_json(cluster.state, candidates), plan_view(cluster.state, candidates));
  co_return Result<void>();
}

/// Returns true if the user confirmed with --yes. Otherwise prints that nothing was changed.
bool is_confirmed(Session& session, const PatroniArguments& a) {
  if (a.yes && !a.dry_run) return true;
  print_text(session, "Nothing has changed; add --yes to proceed.\n");
  return false;
}

Task<int> run_switchover(Session& session, const PatroniArguments& a) {
  GODWIT_CO_TRY(const PatroniCluster cluster, co_await fetch_cluster(session, a.choice));
  const patroni::MemberApi api(session.client(), cluster.config.login);
  GODWIT_CO_CHECK(co_await print_plan(session, api, cluster, a.to));
  if (!is_confirmed(session, a)) co_return kDone;
  GODWIT_CO_CHECK(co_await api.switch_over(session.context(), cluster.state, a.to));
  const patroni::ClusterConfig& config = cluster.config;
  GODWIT_CO_TRY(const patroni::State now,
                co_await patroni::read_state(session.context(), *cluster.etcd, config.name_space,
                                             config.scope));
  const ServiceJson moved{{"before", cluster.state.leader}, {"after", now.leader}};
  print_result(session, moved,
               (now.leader.empty() ? "No member" : now.leader) + " is the leader now.\n");
  co_return now.leader.empty() || now.leader == cluster.state.leader ? kFatal : kDone;
}

/// Returns superuser connection strings, using the secrets from `setup` if it is readable.
Result<std::vector<std::string>> superuser_logins(Session& session,
                                                  const patroni::ClusterConfig& config,
                                                  const std::string& user) {
  const std::string file = patroni::secrets_path(config.scope);
  const bool has_file = session.world().disk().open(file, OpenMode::read).has_value();
  if (!has_file && user.empty()) return patroni::connection_strings(config);
  GODWIT_TRY(std::vector<postgres::Address> servers, patroni::addresses_of(config));
  std::vector<std::string> logins;
  for (postgres::Address& server : servers) {
    server.set("user", user.empty() ? patroni::kSuperuser : user);
    if (has_file) server.set("passfile", file);
    logins.push_back(server.connection_string());
  }
  return logins;
}

Task<int> run_drill(Session& session, const PatroniArguments& a) {
  GODWIT_CO_TRY(const PatroniCluster cluster, co_await fetch_cluster(session, a.choice));
  const patroni::MemberApi api(session.client(), cluster.config.login);
  GODWIT_CO_CHECK(co_await print_plan(session, api, cluster, ""));
  if (!is_confirmed(session, a)) co_return kDone;
  postgres::DrillOptions options;
  GODWIT_CO_TRY(options.servers, superuser_logins(session, cluster.config, a.user));
  const auto work = [options] { return postgres::drill(options); };
  auto done = co_await run_blocking(session.world(), work);
  if (!done && done.error().code() == Code::permission_denied && a.user.empty()) {
    co_return fail(std::move(done).error().with_hint(
        "use sudo on a machine configured by godwit-pg setup, or name a superuser with --user"));
  }
  GODWIT_CO_TRY(const postgres::DrillReport report, std::move(done));
  print_result(session, drill_json(report), drill_view(report));
  const patroni::Drill drill{.when = session.world().wall_now(),
                             .timeline = report.timeline,
                             .outage = report.outage,
                             .lost = report.lost};
  const nlohmann::json changes = patroni::with_drill(patroni::settings_of(cluster.state), drill);
  auto recorded = co_await api.configure(session.context(), cluster.state, changes);
  if (!recorded)
    session.output().error(
        std::move(recorded).error().with_context("cannot record the drill for godwit-pg doctor"));
  co_return exit_code_of(report);
}

Task<int> set_pause(Session& session, const PatroniArguments& a, nlohmann::json value,
                    const char* done) {
  GODWIT_CO_TRY(const PatroniCluster cluster, co_await fetch_cluster(session, a.choice));
  const patroni::MemberApi api(session.client(), cluster.config.login);
  const nlohmann::json changes{{"pause", std::move(value)}};
  GODWIT_CO_CHECK(co_await api.configure(session.context(), cluster.state, changes));
  print_text(session, done);
  co_return kDone;
}

Task<int> run_pause(Session& session, const PatroniArguments& a) {
  return set_pause(session, a, true,
                   "Patroni is paused: no automatic failover until godwit-pg resume.\n");
}

Task<int> run_resume(Session& session, const PatroniArguments& a) {
  return set_pause(session, a, nullptr, "Patroni manages the cluster again.\n");
}

Task<int> run_history(Session& session, const PatroniArguments& a) {
  GODWIT_CO_TRY(const PatroniCluster cluster, co_await fetch_cluster(session, a.choice));
  GODWIT_CO_TRY(const std::vector<patroni::Incident> incidents, incidents_of(session, cluster));
  const ServiceJson history = incidents_json(incidents);
  print_list(session, history, history_view(history));
  co_return kDone;
}

Task<int> run_close_incident(Session& session, const PatroniArguments& a) {
  GODWIT_CO_TRY(const PatroniCluster cluster, co_await fetch_cluster(session, a.choice));
  etcd::KeyValue key = cluster.state.journal;
  GODWIT_CO_TRY(patroni::Journal journal, patroni::parse_journal(key.value));
  GODWIT_CO_TRY(const std::uint64_t id,
                patroni::close_incident(journal, session.world().wall_now()));
  key.value = patroni::to_text(journal);
  GODWIT_CO_CHECK(co_await cluster.etcd->replace(session.context(), key));
  const ServiceJson closed{{"closed", id}};
  print_result(session, closed, fmt::format("Incident {} is closed.\n", id));
  co_return kDone;
}

/// Adds a subcommand with the options that select a cluster.
CLI::App& add_cluster_command(CLI::App& app, ChosenCommand& chosen,
                              const std::shared_ptr<PatroniArguments>& a, const char* name,
                              const char* help,
                              Task<int> (*runner)(Session&, const PatroniArguments&)) {
  CLI::App& command = add_command(app, chosen, a, name, help, runner);
  add_cluster_options(command, a->choice);
  return command;
}

void add_consent(CLI::App& command, PatroniArguments& a) {
  command.add_flag("--yes", a.yes, "execute the plan (default: only print it)");
  command.add_flag("-n,--dry-run", a.dry_run, "only print the plan, even with --yes");
}

void add_drill(CLI::App& app, ChosenCommand& chosen, const std::shared_ptr<PatroniArguments>& a) {
  CLI::App& drill =
      add_cluster_command(app, chosen, a, "drill",
                          "crash PostgreSQL on the leader and measure the failover", &run_drill);
  drill.add_option("--user", a->user,
                   "superuser whose password libpq can find (default: the user created by "
                   "setup, otherwise the user in godwit-pg.toml)");
  add_consent(drill, *a);
  drill.footer(R"(
This is a real crash: sessions on the leader end, and clients wait for the next leader. The
drill writes to the schema godwit_drill to measure the write outage and to detect lost commits.
Patroni restarts the crashed server as a standby. The drill is refused if no standby can take
over. Run it monthly; godwit-pg doctor reports when it is due.

Exit codes: 0 another server took over without loss, 1 commits were lost, 3 the crashed
server recovered without a failover, 4 the drill failed or no server committed in time.

Examples:
  godwit-pg drill
  sudo godwit-pg drill orders --yes
  PGPASSWORD=... godwit-pg drill --etcd http://a:2379 --scope orders --user postgres --yes)");
}

}  // namespace

void add_patroni_commands(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<PatroniArguments>();
  CLI::App& switchover =
      add_cluster_command(app, chosen, a, "switchover",
                          "move leadership from a healthy leader to a standby", &run_switchover);
  switchover.add_option("--to", a->to, "member to promote (default: chosen by Patroni)");
  add_consent(switchover, *a);
  switchover.footer(
      "\nNo commits are lost. If every standby lags too far, the command fails and prints each "
      "lag.\n\nExamples:\n  godwit-pg switchover\n"
      "  godwit-pg switchover orders --to orders-2 --yes");

  add_drill(app, chosen, a);

  add_cluster_command(app, chosen, a, "pause",
                      "pause Patroni's cluster management, such as for an upgrade", &run_pause)
      .footer(
          "\nWhile Patroni is paused, a failed leader is not replaced.\n\n"
          "Examples:\n  godwit-pg pause orders");
  add_cluster_command(app, chosen, a, "resume", "resume Patroni's cluster management", &run_resume)
      .footer("\nExamples:\n  godwit-pg resume orders");
  add_cluster_command(app, chosen, a, "history",
                      "list the incidents: what happened, and what was lost", &run_history)
      .footer(
          "\nThe list has the last 32 incidents, oldest first. It includes switchovers and "
          "drills.\n\n"
          "Examples:\n  godwit-pg history\n"
          "  godwit-pg history orders --json");
  add_cluster_command(app, chosen, a, "close-incident", "close the open incident",
                      &run_close_incident)
      .footer(
          "\nAn incident closes by itself when its members have returned. Use this command if a "
          "member is\ngone for good, or after the promotion of a standby cluster.\n\n"
          "Examples:\n  godwit-pg close-incident orders");
}

}  // namespace godwit::pg
