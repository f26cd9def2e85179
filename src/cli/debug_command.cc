// `godwit debug log`, which prints a store's log for people.
#include <fmt/format.h>

#include "base/timestamp.h"
#include "cli/app.h"
#include "cli/common/command.h"
#include "godwit/version.h"
#include "replica/log/inspect.h"

namespace godwit::cli {
namespace {

struct DebugLogArguments {
  std::string store;
};

/// Prints one line for a row. Omits the row's value, which can hold secrets.
void print_change(Session& session, const log::format::Entry& entry, const log::format::Row& row) {
  const std::string time = timestamp(HybridTime{entry.time()}.wall());
  const char* const action = row.is_tombstone()                    ? "delete"
                             : row.attributes().is_delete_marker() ? "mark"
                                                                   : "put";
  const std::string table = log::format::Table_Name(row.table());
  const Bytes size = row.has_body() ? row.body().size() : row.value().size();
  const std::string& version = row.attributes().version_id();
  std::string text = fmt::format("  {:>6}  {}  {:<6} {:<8} {}", entry.position().index(), time,
                                 action, table, shell_quote_key(row.key()));
  if (size > 0) text += "  " + format_bytes(size);
  if (!version.empty()) text += "  " + version;
  print_result(session,
               {{"index", entry.position().index()},
                {"time", time},
                {"action", action},
                {"table", table},
                {"key", row.key()},
                {"size", size},
                {"version", version}},
               text + '\n');
}

void print_segment(Session& session, const log::format::Segment& segment) {
  const std::string name = log::name_of(log::from_message(segment.place()));
  const char* const kind = segment.has_successor() ? "seal"
                           : segment.is_last()     ? "close"
                                                   : "segment";
  print_result(session, {{kind, name}}, fmt::format("{} {}\n", kind, name));
  for (const log::format::Entry& entry : segment.entries()) {
    for (const log::format::Row& row : entry.rows()) print_change(session, entry, row);
  }
}

Task<int> run_debug_log(Session& session, const DebugLogArguments& a) {
  GODWIT_CO_TRY(const auto store, session.open_tree(a.store, Role::source));
  const Result<log::Tail> tail = co_await log::read_tail(session.context(), *store);
  GODWIT_CO_CHECK(co_await store->close());
  GODWIT_CO_CHECK(tail);
  const log::format::Manifest& checkpoint = tail->checkpoint;
  const std::string name = log::name_of(log::from_message(checkpoint.place()));
  const auto& history = checkpoint.history();
  const std::uint64_t index = history.empty() ? 0 : history.rbegin()->index();
  print_result(session,
               {{"checkpoint", name}, {"index", index}, {"layers", checkpoint.layers_size()}},
               fmt::format("checkpoint {} has the entries up to {}\n", name, index));
  for (const log::format::Segment& segment : tail->segments) print_segment(session, segment);
  co_return kDone;
}

}  // namespace

void add_debug_command(CLI::App& app, ChosenCommand& chosen) {
  CLI::App& debug = *app.add_subcommand("debug", "examine godwit's own data");
  debug.group("")->require_subcommand(1);
  const auto a = std::make_shared<DebugLogArguments>();
  CLI::App& command = add_command(debug, chosen, a, "log",
                                  "print a store's log since its last checkpoint", run_debug_log);
  command.add_option("STORE", a->store, "directory or URL of the store")->required();
  command.footer(
      "\nWrites nothing, so a daemon may have the store open.\n\nExamples:\n"
      "  godwit debug log /mnt/disk1/objects\n  godwit debug log s3://bucket --json");
}

}  // namespace godwit::cli
