#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <memory>

#include "cli/app.h"
#include "cli/common/manual.h"
#include "config/config.h"
#include "daemon/service/api.h"
#include "store/coding/coding_spec.h"

namespace godwit::cli {
namespace {

void add_store_options(std::string& out, const std::vector<OptionInfo>& options) {
  if (options.empty()) {
    out += "No options.\n";
    return;
  }
  out += "| option | values | default | meaning |\n|---|---|---|---|\n";
  for (const OptionInfo& option : options) {
    const std::string values = option.choices.empty() ? "text" : code_list(option.choices);
    const bool first = option.fallback.empty() && !option.choices.empty();
    out += fmt::format("| `{}` | {} | {} | {} |\n", option.name, values,
                       first ? option.choices.front() : option.fallback, option.help);
  }
}

std::string stores_page(const StoreRegistry& registry) {
  std::string out =
      heading(kGodwit.name, "Stores and their options", "stores") +
      "Options follow `?` in a URL: `s3://bucket/prefix?endpoint=http://host:7480&region=eu-1`. "
      "An unknown option is an\n"
      "error. Values may be percent-encoded (`%26` is `&`).\n\n## Keys in URLs\n\n"
      "Buckets, keys and directories are taken literally, as in aws and rclone: `s3://b/a%20b` is "
      "the key `a%20b`,\n"
      "and `s3://b/what?.txt` is `what?.txt`. You can append a key printed by `godwit ls` to the "
      "listed location.\n\n"
      "- Options begin at the last `?` if an option name and `=` follow. A misspelt name is "
      "rejected, not treated as part of the key.\n"
      "- If a key ends in text that resembles options, append another `?`: "
      "`s3://b/page?region=eu?` is `page?region=eu`. `ls` prints such keys in this form.\n"
      "- Paths and `REMOTE:PREFIX` have no options, and are rejected if they appear to end in "
      "options.\n"
      "  Set the options in a URL or in godwit.toml, or append `?` if the text is part of the "
      "name.\n\n"
      "## Any store\n\n"
      "godwit can compress and encrypt bodies before writing them to a store "
      "([guide](../guides/copy-tool.md#compress-or-encrypt-what-a-store-gets)). These options are "
      "also keys of `[stores.NAME]`\n"
      "in [godwit.toml](config.md).\n\n";
  add_store_options(out, coding::coding_options());
  out +=
      "\nIf any of these options is set, godwit also reads objects written with other "
      "settings. To stop compressing, set `compression=none`.\n"
      "If none is set, the store returns the stored bytes unchanged.\n\n"
      "Costs and limits: [src/store/coding/README.md](../../src/store/coding/README.md).\n";
  for (const SchemeInfo& store : registry.schemes()) {
    out += fmt::format("\n## {}\n\n{}\n\n", store.url, store.description);
    add_store_options(out, store.options);
    const std::string readme = fmt::format("src/store/{}/README.md", store.scheme);
    if (!store.notes.empty()) out += fmt::format("\n{}\n", store.notes);
    out += fmt::format("\nGuarantees and weaknesses: [{0}](../../{0}).\n", readme);
  }
  return out;
}

/// The keys that most configs need.
constexpr auto kCommonKeys = std::to_array<std::string_view>(
    {"node.data_dir", "node.cluster_secret", "s3.listen", "s3.new_buckets_in", "stores.NAME.url",
     "groups.NAME.primary", "groups.NAME.targets", "groups.NAME.mode",
     "groups.NAME.on_insufficient_acks", "groups.NAME.keep_versions"});

void add_common_keys(std::string& out, const std::vector<config::SectionInfo>& sections) {
  out +=
      "\n## Common keys\n\nMost configs need only these keys. The later sections list all keys.\n\n"
      "| table | key | default | meaning |\n|---|---|---|---|\n";
  for (const config::SectionInfo& section : sections) {
    for (const config::KeyInfo& key : section.keys) {
      if (std::ranges::count(kCommonKeys, section.name + "." + key.name) == 0) continue;
      const std::string fallback = key.fallback.empty() ? "" : fmt::format("`{}`", key.fallback);
      out +=
          fmt::format("| `[{}]` | `{}` | {} | {} |\n", section.name, key.name, fallback, key.help);
    }
  }
}

std::string config_page() {
  std::string out =
      heading(kGodwit.name, "godwit.toml", "config") +
      fmt::format(
          "The file is read from `--config`, otherwise from `$GODWIT_CONFIG`, otherwise from the "
          "first existing path among\n"
          "{}.\n"
          "An unknown key is reported with its line and the nearest match. `godwit config check` "
          "validates the file without starting anything.\n\n"
          "Durations are written as `\"250ms\"`, `\"30s\"`, `\"5m\"`, `\"2h\"` or `\"7d\"`, and "
          "sizes as `\"8MiB\"` or `\"100MB\"`. A key of `[node]`,\n"
          "`[api]` or `[log]` that the file omits is read from the environment (`{}` is `listen` "
          "of `[api]`). `godwit run --set api.listen=...` overrides both.\n",
          code_list(config::search_path(kGodwit)), config::variable_of(kGodwit, "api", "listen"));
  add_common_keys(out, config::config_sections());
  add_config_sections(out, config::config_sections());
  out +=
      "\n`NAME:PREFIX` on the command line refers to that prefix in the store `NAME`. Remotes "
      "in\n`rclone.conf` (`$RCLONE_CONFIG` or `~/.config/rclone/rclone.conf`) of type `s3` and "
      "`local`\nalso work. If both files define a name, godwit.toml takes precedence.\n\n"
      "## Without a file\n\nIf no file defines a group, `godwit run` creates the group "
      "`backups` from these variables:\n\n"
      "| variable | values | default | meaning |\n"
      "|---|---|---|---|\n";
  for (const config::KeyInfo& variable : config::group_variables()) {
    out += fmt::format("| `{}` | {} | {} | {} |\n", variable.name, variable.values,
                       variable.fallback, variable.help);
  }
  return out;
}

Pages pages_of(Session& session, const CLI::App& app, const std::string& form) {
  if (form == "man") return man_pages(app);
  if (form == "markdown") return markdown_pages(app);
  if (form == "stores") return {{"stores.md", stores_page(session.registry())}};
  if (form == "config") return {{"config.md", config_page()}};
  return {{"openapi.json", daemon::openapi()}};
}

}  // namespace

void add_reference_command(CLI::App& app, ChosenCommand& chosen) {
  const auto a = std::make_shared<ReferenceArguments>();
  CLI::App& command =
      add_reference_options(app, {"man", "markdown", "stores", "config", "openapi"}, *a);
  command.callback([&chosen, &app, a] {
    chosen = [&app, a](Session& session) {
      return write_pages(session, pages_of(session, app, a->form), a->directory);
    };
  });
}

}  // namespace godwit::cli
