#include "cli/session.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <utility>

#include "base/text.h"
#include "store/coding/coded_store.h"
#include "store/layers/layers.h"
#include "store/schemes/schemes.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

/// Creates `directory` and returns true if it is writable. Cron jobs and containers often have no
/// writable home directory.
bool may_write_in(Disk& disk, const std::string& directory) {
  if (!disk.make_directory(directory, Access::owner_only)) return false;
  const auto file = disk.open_unnamed(directory);
  return file || file.error().code() != Code::permission_denied;
}

}  // namespace

Session::Session(const GlobalOptions& options, const Streams& streams, const CLI::App& parsed)
    : Invocation(kGodwit, options, streams),
      options_(options),
      parsed_(parsed),
      output_(streams.out, streams.err, options.format, options.detail) {}

Result<void> Session::prepare() {
  GODWIT_TRY(config_,
             load_config(world_, options_.config_file, streams_.working_directory, options_.node));
  GODWIT_CHECK(connect(config_.ca_file));
  add_schemes(registry_, *client_, engine_);
  return {};
}

int Session::run(const Command& command) {
  return execute(prepare(), [&] { return command(*this); });
}

Result<void> Session::only_for(std::string_view mode, std::string_view options) const {
  for (const std::string_view name : split(options, ' ')) {
    const CLI::Option* option = parsed_.get_option_no_throw(std::string(name));
    if (option == nullptr || option->count() == 0) continue;
    return usage_error(fmt::format("{} applies only to {}", name, mode), "omit the option");
  }
  return {};
}

Result<Location> Session::locate(const std::string& text, LocationKind kind) {
  const bool is_group = std::ranges::count(config_.groups, text) > 0;
  if ((is_group || config_.remotes.contains(text)) && !world_.disk().stat(absolute(text))) {
    return usage_error(fmt::format("no such file or directory: '{}'", text),
                       fmt::format("write '{0}:' for the {1}, or './{0}' for a new directory", text,
                                   is_group ? "group" : "remote"));
  }
  return parse_location(text, kind, config_, streams_.working_directory);
}

Result<Location> Session::locate_destination(const std::string& text, const std::string& name) {
  GODWIT_TRY(Location directory, locate(text, LocationKind::tree));
  if (directory.spec.scheme == "file") {
    const Result<FileStat> existing = world_.disk().stat(directory.spec.prefix);
    directory.key = name;
    if (existing && existing->type == FileType::directory) return directory;
  }
  return parse_destination(text, name, config_, streams_.working_directory);
}

Result<std::unique_ptr<Store>> Session::open(StoreSpec spec, Role role) {
  if (spec.on_disk() && role == Role::target) spec.options.try_emplace("missing", "empty");
  GODWIT_TRY(const std::optional<coding::CodingSpec> coding, coding::take_coding(spec));
  GODWIT_TRY(std::unique_ptr<Store> store, registry_.open(world_, spec));
  LayerOptions layers;
  layers.metrics = &metrics_;
  layers.calls_per_second = options_.calls_per_second;
  layers.retry.removals = LostDeletePolicy::repeat;
  return coding::with_coding(world_, with_layers(std::move(store), layers), coding);
}

Result<std::unique_ptr<Store>> Session::open_tree(const std::string& text, Role role) {
  GODWIT_TRY(Location location, locate(text, LocationKind::tree));
  // Call fsync once at the end of the run, not after each file as single-object commands do.
  if (location.spec.on_disk()) location.spec.options.try_emplace("fsync", "batch");
  return open(std::move(location.spec), role);
}

std::string Session::default_state_directory() {
  std::string directory = user_state_directory(world_);
  if (directory.empty() || may_write_in(world_.disk(), directory)) return directory;
  output_.on_event(
      {.kind = transfer::EventKind::note,
       .key = directory,
       .message = "is not writable, so interrupted transfers restart (see --state-dir)"});
  return {};
}

Result<void> check_consent(bool yes, bool dry_run, std::string what) {
  if (yes || dry_run) return {};
  return usage_error(std::move(what), "preview with --dry-run, then confirm with --yes");
}

}  // namespace godwit::cli
