#include <fmt/format.h>

#include <atomic>
#include <nlohmann/json.hpp>

#include "cli/service_command.h"
#include "config/config.h"
#include "daemon/setup.h"

namespace godwit::cli {
namespace {

struct MoveCatalogsArguments {
  bool dry_run = false;
};

/// Moves one catalog, and returns the number of its rows. A terminal shows the rows so far.
Task<std::uint64_t> move_with_progress(Session& session, const node::CatalogHome& home) {
  GODWIT_CO_CHECK(session.context().check());
  std::atomic<bool> is_interrupted = false;
  const auto interruption = session.context().cancel().on_cancel([&] { is_interrupted = true; });
  const bool shows_progress = session.wants_progress();
  std::ostream& terminal = session.streams().err;
  std::uint64_t copied = 0;
  const node::MoveProgress progress = [&](std::uint64_t rows) -> Result<void> {
    if (is_interrupted) return fail(Code::cancelled, "the move was interrupted");
    copied = rows;
    if (shows_progress) terminal << fmt::format("\r{}: {} rows", home.name, rows) << std::flush;
    return {};
  };
  auto work = [&] { return node::in_field(home.name, node::move_catalog(home, progress)); };
  const Result<void> moved = co_await run_blocking(session.world(), std::move(work));
  if (shows_progress) terminal << "\r\x1b[K" << std::flush;
  GODWIT_CO_CHECK(moved);
  co_return copied;
}

Task<void> move_if_misplaced(Session& session, const node::CatalogHome& home,
                             const MoveCatalogsArguments& a) {
  auto find = [&home] { return node::in_field(home.name, node::find_misplaced(home)); };
  GODWIT_CO_TRY(const auto from, co_await run_blocking(session.world(), std::move(find)));
  const std::string& to = home.url.empty() ? home.directory : home.url;
  nlohmann::json report{
      {"catalog", home.name}, {"from", from.value_or(to)}, {"to", to}, {"moved", false}};
  std::string text = from ? fmt::format("would move from {} to {}", *from, to) : "nothing to move";
  if (from && !a.dry_run) {
    GODWIT_CO_TRY(const std::uint64_t rows, co_await move_with_progress(session, home));
    report.update({{"moved", true}, {"rows", rows}});
    text = fmt::format("moved {} from {} to {}", counted(rows, "row"), *from, to);
  }
  const bool is_json = session.output().format() == Format::json;
  session.output().line(is_json ? report.dump() : fmt::format("{}: {}", home.name, text));
  co_return Result<void>();
}

Task<int> move_catalogs(Session& session, const MoveCatalogsArguments& a) {
  GODWIT_CO_TRY(const config::Config config,
                config::load_config(session.world(), session.config().file,
                                    session.streams().working_directory,
                                    config::choose_node(session.chosen_node())));
  if (!config.unchosen_nodes.empty()) {
    co_return usage_error("the config lists several nodes, and none is chosen", "--node NAME");
  }
  if (config.groups.empty()) co_return usage_error("the config defines no group", "--config FILE");
  for (const GroupConfig& group : config.groups) {
    GODWIT_CO_TRY(const auto homes,
                  daemon::catalog_homes(session.world(), group, config.layout.shards));
    for (const auto& home : homes) GODWIT_CO_CHECK(co_await move_if_misplaced(session, home, a));
  }
  co_return kDone;
}

}  // namespace

void add_move_catalogs_command(CLI::App& parent, ChosenCommand& chosen) {
  const auto a = std::make_shared<MoveCatalogsArguments>();
  CLI::App& command =
      add_command(parent, chosen, a, "move-catalogs",
                  "move this node's catalogs into or out of PostgreSQL", move_catalogs);
  command.add_flag("-n,--dry-run", a->dry_run, "print the moves without making them");
  command.footer(R"(
Stop the daemon, and set or remove `catalog` in [stores.NAME]. Then run this command as the daemon's
user. It moves each catalog to its configured place, and reads no store. Repeat an interrupted move.

Examples:
  godwit config move-catalogs --dry-run
  godwit config move-catalogs --node fra1)");
}

}  // namespace godwit::cli
