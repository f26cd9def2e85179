#include <fmt/format.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <memory>

#include "base/text.h"
#include "cli/common/command.h"
#include "cli/common/doctor_view.h"
#include "patroni/doctor.h"
#include "patroni/setup.h"
#include "pg_cli/app.h"
#include "pg_cli/patroni_cluster.h"
#include "postgres/doctor.h"
#include "world/disk.h"

namespace godwit::pg {

using namespace cli;

namespace {

using patroni::Passwords;
using patroni::Plan;
using patroni::SetupFile;

constexpr Bytes kMaxFileSize = kMiB;
constexpr const char* kConfigFile = "/etc/godwit/godwit-pg.toml";
constexpr const char* kPrograms = "/usr/lib/postgresql";
constexpr const char* kPatroniVersion = "/usr/lib/python3/dist-packages/patroni/version.py";
constexpr const char* kInstall = "sudo apt install etcd-server patroni python3-etcd postgresql";

struct SetupArguments {
  Plan plan{.postgres = "", .patroni = 0};
  bool write = false;
  bool check = false;
};

/// Returns the newest installed PostgreSQL version, defaulting to Debian 12's.
std::string installed_postgres(Disk& disk) {
  int newest = 0;
  const auto versions = disk.list(kPrograms);
  if (!versions) return "15";
  for (const DirectoryEntry& each : *versions)
    newest = std::max(newest, std::atoi(each.name.c_str()));
  return newest == 0 ? "15" : std::to_string(newest);
}

/// Returns Patroni's major version from a line like `__version__ = '3.0.2'`, defaulting to 3.
unsigned installed_patroni(Disk& disk) {
  const auto text = read_file_if_there(disk, kPatroniVersion, kMaxFileSize);
  if (!text || !*text) return 3;
  const std::size_t quote = (*text)->find_first_of("'\"", ("\n" + **text).find("\n__version__"));
  return quote == std::string::npos
             ? 3
             : static_cast<unsigned>(std::atoi((*text)->c_str() + quote + 1));
}

/// Returns true if `address` belongs to this machine, tested by binding to it.
bool is_local_address(const std::string& address) {
  const addrinfo hints{.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
  addrinfo* found = nullptr;
  if (::getaddrinfo(address.c_str(), nullptr, &hints, &found) != 0) return false;
  const int socket = ::socket(found->ai_family, found->ai_socktype, 0);
  const bool is_bound = socket >= 0 && ::bind(socket, found->ai_addr, found->ai_addrlen) == 0;
  if (socket >= 0) ::close(socket);
  ::freeaddrinfo(found);
  return is_bound;
}

/// Loads the cluster's secrets. The first machine generates the file; the rest need a copy.
Result<patroni::Secrets> load_secrets(World& world, const Plan& plan, std::size_t machine) {
  const std::string path = patroni::secrets_path(plan.scope);
  GODWIT_TRY(const auto text, read_secret_if_there(world.disk(), path, kMaxFileSize));
  if (text) {
    auto parsed = patroni::parse_secrets(*text);
    if (!parsed) return fail(std::move(parsed).error().with_context(path));
    return parsed;
  }
  if (plan.is_standby) {
    return fail(Error(Code::precondition_failed, path + " does not exist on this machine")
                    .with_hint("copy the other region's secrets to this path: both regions share "
                               "the passwords and the CA"));
  }
  if (machine > 0) {
    return fail(Error(Code::precondition_failed, path + " does not exist on this machine")
                    .with_hint(fmt::format("run this on {} first, and copy that file from there: "
                                           "all machines share the passwords and the CA",
                                           plan.machines.front())));
  }
  GODWIT_TRY(patroni::Secrets generated, patroni::make_secrets(world, plan));
  GODWIT_CHECK(world.disk().make_directory("/etc/godwit", Access::shared));
  GODWIT_CHECK(replace_file(world.disk(), path, as_bytes(patroni::secrets_file(generated)),
                            Access::owner_only));
  return generated;
}

/// Returns true if `text` has more than comments. The packages' default files have only comments.
bool has_settings(const std::string& text) {
  return std::ranges::any_of(split(text, '\n'), [](std::string_view line) {
    return !trim(line).empty() && !trim(line).starts_with('#');
  });
}

/// Fails if writing would overwrite existing settings, other than the text `replaceable`.
Result<void> check_file(Disk& disk, const SetupFile& file, const std::string& replaceable) {
  GODWIT_TRY(const auto existing, read_file_if_there(disk, file.path, kMaxFileSize));
  if (existing && *existing != file.text && *existing != replaceable && has_settings(*existing)) {
    return fail(
        Error(Code::precondition_failed, file.path + " already exists with different settings")
            .with_hint("only certificates were written; to replace the file, move it elsewhere"));
  }
  return {};
}

/// Fails unless the packages have created the users who will own the private keys.
Result<void> check_packages() {
  for (const std::string user : {"etcd", "postgres"}) {
    if (::getpwnam(user.c_str()) != nullptr) continue;
    return fail(
        Error(Code::precondition_failed, "this machine has no user " + user).with_hint(kInstall));
  }
  return {};
}

Result<void> write_file(Disk& disk, const SetupFile& file) {
  const Access access = file.owner.empty() ? Access::shared : Access::owner_only;
  const std::string directory = file.path.substr(0, file.path.rfind('/'));
  GODWIT_CHECK(disk.make_directory(directory, Access::shared));
  GODWIT_TRY(const auto written, replace_file(disk, file.path, as_bytes(file.text), access));
  // If no package has created the daemon's user, the daemon runs as root.
  const passwd* owner = file.owner.empty() ? nullptr : ::getpwnam(file.owner.c_str());
  if (owner == nullptr) return {};
  return written->set_permissions({.mode = 0600, .owner = owner->pw_uid, .group = owner->pw_gid});
}

Result<void> write_all(Session& session, const std::vector<SetupFile>& files) {
  for (const SetupFile& file : files) {
    GODWIT_CHECK(write_file(session.world().disk(), file));
    session.output().line("wrote " + file.path);
  }
  return {};
}

/// Adds the cluster's section to godwit-pg.toml, unless it is already there.
Result<void> write_section(Disk& disk, const Plan& plan, std::size_t machine) {
  const std::string section = patroni::config_section(plan, machine);
  GODWIT_TRY(const auto existing, read_file_if_there(disk, kConfigFile, kMaxFileSize));
  if (!existing) return write_file(disk, {.path = kConfigFile, .owner = "", .text = section});
  if (existing->contains(fmt::format("[postgres.{}]", plan.scope))) return {};
  GODWIT_TRY(const auto file, disk.open(kConfigFile, OpenMode::write_existing));
  GODWIT_CHECK(file->write_at(existing->size(), as_bytes("\n" + section)));
  return file->sync();
}

std::string next_steps(const Plan& plan, std::size_t machine) {
  if (!plan.other_region.empty() && !plan.is_standby) {
    return "Admit the other region:\n  sudo systemctl reload patroni\n"
           "The guide \"PostgreSQL in two regions\" has the further steps.\n";
  }
  std::string text =
      "Start the services:\n  sudo systemctl enable etcd patroni\n"
      "  sudo systemctl restart --no-block etcd patroni\n";
  if (machine == 0 && !plan.is_standby) {
    text += fmt::format(
        "Copy {} to the other machines (readable only by root), and run the same command there.\n",
        patroni::secrets_path(plan.scope));
  }
  return text + fmt::format(
                    "When all machines are running:\n  sudo systemctl enable --now godwit-pg\n"
                    "  sudo godwit-pg doctor {}\n",
                    plan.scope);
}

Result<void> write_files(Session& session, const Plan& plan) {
  const auto local = std::ranges::find_if(plan.machines, is_local_address);
  if (local == plan.machines.end()) {
    return usage_error("this machine has none of these addresses",
                       "run this command on each machine of the cluster");
  }
  const auto machine = static_cast<std::size_t>(local - plan.machines.begin());
  Disk& disk = session.world().disk();
  GODWIT_CHECK(check_packages());
  GODWIT_TRY(const patroni::Secrets secrets, load_secrets(session.world(), plan, machine));
  // Renew the certificates even if the operator has since edited the config files.
  GODWIT_TRY(const std::vector<SetupFile> certificates,
             patroni::certificate_files(plan, machine, secrets.ca, session.world().wall_now()));
  GODWIT_CHECK(write_all(session, certificates));
  const std::vector<SetupFile> files = patroni::files_of(plan, machine, secrets.passwords);
  // A running cluster may gain a second region.
  Plan alone = plan;
  if (!plan.is_standby) alone.other_region.clear();
  const std::vector<SetupFile> earlier = patroni::files_of(alone, machine, secrets.passwords);
  for (std::size_t i = 0; i < files.size(); ++i) {
    GODWIT_CHECK(check_file(disk, files[i], earlier[i].text));
  }
  GODWIT_CHECK(write_all(session, files));
  GODWIT_CHECK(write_section(disk, plan, machine));
  session.output().line(std::string("wrote ") + kConfigFile);
  print_text(session, "\n" + next_steps(plan, machine));
  return {};
}

/// Prints the files for this machine (or the first one), with placeholders instead of passwords.
void print_files(Session& session, const Plan& plan) {
  const auto local = std::ranges::find_if(plan.machines, is_local_address);
  const auto machine =
      local == plan.machines.end() ? 0 : static_cast<std::size_t>(local - plan.machines.begin());
  Passwords placeholders;
  for (const char* const role : {patroni::kSuperuser, patroni::kReplicator, patroni::kMonitor}) {
    placeholders[role] = std::string("PASSWORD-OF-") + role;
  }
  std::vector<SetupFile> files = patroni::files_of(plan, machine, placeholders);
  files.push_back(
      {.path = kConfigFile, .owner = "", .text = patroni::config_section(plan, machine)});
  for (const SetupFile& file : files) {
    print_result(session, {{"path", file.path}, {"owner", file.owner}, {"text", file.text}},
                 fmt::format("--- {}\n{}\n", file.path, file.text));
  }
  print_text(session,
             fmt::format(R"(These are the files of {}, without secrets.
Nothing was written. Follow the guide "Fast failover for PostgreSQL"; on each machine:
  turn off Debian's default cluster (create_main_cluster = false)
  {}
  except on the first machine, copy {} from there
  sudo godwit-pg setup ... --write
)",
                         plan.machines[machine], kInstall, patroni::secrets_path(plan.scope)));
}

/// Compares an existing cluster with the recommended settings. Only godwit-pg.toml can supply
/// credentials, so a cluster that is not listed there must have an open etcd.
Task<int> check_cluster(Session& session, Plan plan) {
  ClusterChoice choice{.name = plan.scope, .scope = plan.scope};
  GODWIT_CO_TRY(const std::vector<patroni::ClusterConfig> known, known_clusters(session));
  if (std::ranges::count(known, plan.scope, &patroni::ClusterConfig::name) == 0) {
    for (const std::string& machine : plan.machines) {
      choice.etcd.push_back("http://" + http::Endpoint{.host = machine, .port = 2379}.authority());
    }
  }
  GODWIT_CO_TRY(const PatroniCluster cluster, co_await fetch_cluster(session, choice));
  const ServiceJson report =
      postgres::to_json(patroni::judge(cluster.state, session.world().wall_now()));
  print_result(session, report, doctor_view(report));
  co_return exit_code_of_doctor(report);
}

Task<int> run_setup(Session& session, const SetupArguments& a) {
  Plan plan = a.plan;
  Disk& disk = session.world().disk();
  if (plan.postgres.empty()) plan.postgres = installed_postgres(disk);
  if (plan.patroni == 0) plan.patroni = installed_patroni(disk);
  GODWIT_CO_CHECK(patroni::check(plan));
  if (a.check) co_return co_await check_cluster(session, plan);
  if (a.write) {
    GODWIT_CO_CHECK(write_files(session, plan));
  } else {
    print_files(session, plan);
  }
  co_return kDone;
}

}  // namespace

void add_setup_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<SetupArguments>();
  CLI::App& command =
      add_command(app, chosen, a, "setup",
                  "set up a cluster with automatic failover on empty machines", run_setup);
  command
      .add_option("ADDRESS", a->plan.machines,
                  "addresses of the 3 or 5 machines, in the same order on every machine; each "
                  "runs etcd, Patroni and PostgreSQL")
      ->required();
  command.add_option("--scope", a->plan.scope, "name of the cluster (Patroni's scope)")
      ->capture_default_str();
  command
      .add_option("--other-region", a->plan.other_region,
                  "addresses of the other region's machines as A,B,C, which may then replicate")
      ->delimiter(',')
      ->allow_extra_args(false);
  command.add_flag("--standby", a->plan.is_standby,
                   "create a standby cluster, which copies and follows --other-region");
  command.add_flag("--write", a->write, "write this machine's files (default: only print them)");
  command.add_flag("--check", a->check,
                   "report how an existing cluster differs from this setup, and why it matters");
  command.add_option("--postgres", a->plan.postgres,
                     "PostgreSQL version (default: the installed version)");
  command.add_option("--patroni", a->plan.patroni,
                     "Patroni version; 4 and later use quorum commit (default: the installed "
                     "version)");
  command.footer(R"(
Uses the Debian packages etcd-server, patroni, python3-etcd and postgresql. Existing settings are
never overwritten. The first machine generates passwords and a private CA, which are never printed;
copy them to the other machines. All traffic uses TLS. etcd and Patroni require a client
certificate, and PostgreSQL a password. Repeating the command renews the machine's certificates.

Examples:
  godwit-pg setup 10.0.0.1 10.0.0.2 10.0.0.3
  sudo godwit-pg setup 10.0.0.1 10.0.0.2 10.0.0.3 --scope orders --write
  sudo godwit-pg setup 10.0.0.1 10.0.0.2 10.0.0.3 --scope orders --check
  godwit-pg setup 10.0.1.1 10.0.1.2 10.0.1.3 --standby --other-region 10.0.0.1,10.0.0.2,10.0.0.3)");
}

}  // namespace godwit::pg
