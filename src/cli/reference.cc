#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <sstream>

#include "base/version.h"
#include "cli/app.h"
#include "service/api.h"
#include "service/config.h"
#include "store/coding/coding_spec.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

// The manual is written from the parser and the tables themselves, so that it says what the
// program understands.

std::string names_of(const CLI::Option& option) {
  std::string names;
  for (const std::string& name : option.get_snames()) names += "-" + name + ", ";
  for (const std::string& name : option.get_lnames()) names += "--" + name + ", ";
  if (names.empty()) return option.get_name();
  names.resize(names.size() - 2);
  if (option.get_items_expected_max() > 0) names += " VALUE";
  return names;
}

std::string trimmed(std::string text) {
  text.erase(0, text.find_first_not_of('\n'));
  return text;
}

std::vector<const CLI::App*> commands_of(const CLI::App& app) {
  std::vector<const CLI::App*> commands;
  for (const CLI::App* command : app.get_subcommands({})) {
    if (!command->get_group().empty()) commands.push_back(command);
  }
  return commands;
}

/// "godwit pg drill". With `between` for the blanks: "godwit-pg-drill".
std::string full_name(const CLI::App& command, const std::string& between = " ") {
  const CLI::App* above = command.get_parent();
  return above == nullptr ? command.get_name()
                          : full_name(*above, between) + between + command.get_name();
}

std::string usage(const CLI::App& command) {
  std::string text = full_name(command) + " [OPTIONS]";
  if (!commands_of(command).empty()) text += " COMMAND";
  for (const CLI::Option* option : command.get_options()) {
    if (!option->get_positional()) continue;
    const std::string name = option->get_name();
    text += option->get_required() ? " " + name : " [" + name + "]";
  }
  return text;
}

void add_options(std::ostream& out, const CLI::App& command) {
  out << "\n| option | meaning |\n|---|---|\n";
  for (const CLI::Option* option : command.get_options()) {
    std::string help = option->get_description();
    if (!option->get_default_str().empty()) help += " (default: " + option->get_default_str() + ")";
    out << "| `" << names_of(*option) << "` | " << help << " |\n";
  }
}

/// The top of a document that is printed by `godwit reference FORM`.
std::string heading(const std::string& title, const std::string& form) {
  return "# " + title + "\n\n<!-- Written by `godwit reference " + form +
         "`; a test compares. -->\n\n";
}

/// The files of a manual, by their names.
using Pages = std::map<std::string, std::string>;

/// "pg-drill.md", beside the others.
std::string page_name(const CLI::App& command) {
  return full_name(command, "-").substr(std::string("godwit-").size()) + ".md";
}

/// `folder`: where their pages are, from this one.
void add_commands(std::ostream& out, const CLI::App& above, const std::string& folder) {
  out << "\n| command | what it does |\n|---|---|\n";
  for (const CLI::App* command : commands_of(above)) {
    out << "| [" << command->get_name() << "](" << folder << page_name(*command) << ") | "
        << command->get_description() << " |\n";
  }
}

std::string command_page(const CLI::App& command) {
  std::ostringstream out;
  out << heading(full_name(command), "markdown --into docs/reference") << "`" << usage(command)
      << "`: " << command.get_description()
      << ". [Options of every command](../cli.md#options-of-every-command).\n";
  if (!commands_of(command).empty()) add_commands(out, command, "");
  add_options(out, command);
  out << "\n```\n" << trimmed(command.get_footer()) << "\n```\n";
  return out.str();
}

/// And those of the commands below it.
void add_pages(Pages& pages, const CLI::App& above) {
  for (const CLI::App* command : commands_of(above)) {
    pages["cli/" + page_name(*command)] = command_page(*command);
    add_pages(pages, *command);
  }
}

Pages markdown(const CLI::App& app) {
  Pages pages;
  std::ostringstream out;
  out << heading("The command line", "markdown --into docs/reference") << app.get_description()
      << "\n";
  add_commands(out, app, "cli/");
  add_pages(pages, app);
  out << "\n```\n" << trimmed(app.get_footer()) << "\n```\n\n## Options of every command\n";
  add_options(out, app);
  pages["cli.md"] = out.str();
  return pages;
}

/// Text as troff takes it: no line may begin with its control characters.
std::string troff(const std::string& text) {
  std::string escaped;
  bool line_start = true;
  for (const char c : text) {
    if (line_start && (c == '.' || c == '\'')) escaped += "\\&";
    line_start = c == '\n';
    if (c == '\\') {
      escaped += "\\e";
    } else if (c == '-') {
      escaped += "\\-";
    } else {
      escaped += c;
    }
  }
  return escaped;
}

void add_man_options(std::ostream& out, const CLI::App& command) {
  for (const CLI::Option* option : command.get_options()) {
    out << ".TP\n\\fB" << troff(names_of(*option)) << "\\fR\n"
        << troff(option->get_description()) << "\n";
  }
}

/// Down to what it does. `name`: "godwit-sync".
void begin_man_page(std::ostream& out, const std::string& name, const CLI::App& command) {
  std::string title = name;
  std::ranges::transform(title, title.begin(),
                         [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
  out << ".TH " << title << " 1 2026-11-21 \"godwit " << kVersion << "\" \"User Commands\"\n"
      << ".SH NAME\n"
      << troff(name) << " \\- " << troff(command.get_description()) << "\n";
}

void add_man_commands(std::ostream& out, const CLI::App& above) {
  out << ".SH COMMANDS\nEach has a page of its own, as\n.BR "
      << troff(full_name(*commands_of(above).front(), "-")) << " (1).\n";
  for (const CLI::App* command : commands_of(above)) {
    out << ".TP\n\\fB" << troff(command->get_name()) << "\\fR\n"
        << troff(command->get_description()) << "\n";
  }
}

std::string command_man_page(const CLI::App& command) {
  std::ostringstream out;
  begin_man_page(out, full_name(command, "-"), command);
  out << ".SH SYNOPSIS\n" << troff(usage(command)) << "\n";
  if (!commands_of(command).empty()) add_man_commands(out, command);
  out << ".SH OPTIONS\n";
  add_man_options(out, command);
  out << ".SH EXAMPLES\n.nf\n"
      << troff(trimmed(command.get_footer())) << "\n.fi\n"
      << ".SH SEE ALSO\n.BR godwit (1)\nfor the options of every command\n";
  return out.str();
}

/// And those of the commands below it.
void add_man_pages(Pages& pages, const CLI::App& above) {
  for (const CLI::App* command : commands_of(above)) {
    pages[full_name(*command, "-") + ".1"] = command_man_page(*command);
    add_man_pages(pages, *command);
  }
}

Pages man_pages(const CLI::App& app) {
  Pages pages;
  std::ostringstream out;
  begin_man_page(out, "godwit", app);
  out << ".SH SYNOPSIS\n.B godwit\n.I COMMAND\n[\\fIOPTIONS\\fR] \\fIARGUMENTS\\fR\n";
  add_man_commands(out, app);
  add_man_pages(pages, app);
  out << ".SH OPTIONS\n";
  add_man_options(out, app);
  out << ".SH NOTES\n.nf\n" << troff(trimmed(app.get_footer())) << "\n.fi\n";
  pages["godwit.1"] = out.str();
  return pages;
}

std::string listed(const std::vector<std::string>& names) {
  std::string text;
  for (const std::string& name : names) {
    if (!text.empty()) text += ", ";
    text += "`" + name + "`";
  }
  return text;
}

void add_store_options(std::ostream& out, const std::vector<OptionInfo>& options) {
  if (options.empty()) {
    out << "No options.\n";
    return;
  }
  out << "| option | values | default | meaning |\n|---|---|---|---|\n";
  for (const OptionInfo& option : options) {
    const std::string values = option.choices.empty() ? "text" : listed(option.choices);
    const bool first = option.fallback.empty() && !option.choices.empty();
    out << "| `" << option.name << "` | " << values << " | "
        << (first ? option.choices.front() : option.fallback) << " | " << option.help << " |\n";
  }
}

std::string stores_page(const StoreRegistry& registry) {
  std::ostringstream out;
  out << heading("Stores and their options", "stores")
      << "Options follow `?` in a URL: "
         "`s3://bucket/prefix?endpoint=http://host:7480&region=eu-1`. An unknown option is an\n"
         "error. Values may be percent-encoded (`%26` is `&`).\n"
         "\n## Keys in URLs\n\nBuckets, keys and directories are taken as they stand, as aws and "
         "rclone do it: `s3://b/a%20b` is the key `a%20b`,\nand `s3://b/what?.txt` is "
         "`what?.txt`. What `godwit ls` prints can be put behind the location that it listed.\n\n"
         "- Options begin at the last `?`, where the name of one and `=` follow. A misspelt name "
         "is "
         "refused, and not taken for a key.\n"
         "- A key that ends so itself is closed by one more `?`: `s3://b/page?region=eu?` is "
         "`page?region=eu`. `ls` prints it so.\n"
         "- Paths and `REMOTE:PREFIX` have no options. One that ends as if it had some is refused, "
         "or it would be taken for a "
         "name:\n  give the options to a URL, or to a store of godwit.toml. The same `?` closes "
         "such names.\n"
      << "\n## Any store\n\nBodies can be compressed and encrypted on their way to a store "
         "([how](../how-to.md#compress-or-encrypt-what-a-store-gets)). These options are also "
         "keys of `[stores.NAME]`\nin [godwit.toml](config.md).\n\n";
  add_store_options(out, coding::coding_options());
  out << "\nWith any of them, what was put with others is read too: `compression=none` turns it "
         "off. Without\nany, a store shows what it holds as it is.\n\n"
         "Costs and limits: [src/store/coding/README.md](../../src/store/coding/README.md).\n";
  for (const SchemeInfo& store : registry.schemes()) {
    out << "\n## " << store.url << "\n\n" << store.description << "\n\n";
    add_store_options(out, store.options);
    const std::string readme = "src/store/" + store.scheme + "/README.md";
    if (!store.notes.empty()) out << "\n" << store.notes << "\n";
    out << "\nGuarantees and weaknesses: [" << readme << "](../../" << readme << ").\n";
  }
  return out.str();
}

void add_section(std::ostream& out, const service::SectionInfo& section) {
  out << "\n## `[" << section.name << "]`\n\n"
      << "| key | values | default | meaning |\n|---|---|---|---|\n";
  for (const service::KeyInfo& key : section.keys) {
    const std::string fallback = key.fallback.empty() ? "" : "`" + key.fallback + "`";
    out << "| `" << key.name << "` | " << key.values << " | " << fallback << " | " << key.help
        << " |\n";
  }
}

std::string config_page() {
  std::ostringstream out;
  out << heading("godwit.toml", "config")
      << "Read from `--config`, else `$GODWIT_CONFIG`, else the first that exists of\n"
      << listed(service::config_places()) << ".\n"
      << "An unknown key is an error with its line and the nearest match; `godwit config check` "
         "reads it and does nothing.\n\n"
         "Durations are `\"250ms\"`, `\"30s\"`, `\"5m\"`, `\"2h\"`, `\"7d\"`; sizes `\"8MiB\"`, "
         "`\"100MB\"`. Where the file is silent, a key of `[node]`,\n"
         "`[api]` or `[log]` is what the environment says (`"
      << service::variable_of("api", "listen")
      << "` is `listen` of `[api]`). `godwit run --set api.listen=...` holds over both.\n";
  for (const service::SectionInfo& section : service::config_sections()) {
    add_section(out, section);
  }
  out << "\n`NAME:PREFIX` on the command line means the store `NAME`, below that prefix. Remotes "
         "of\n"
         "`rclone.conf` (`$RCLONE_CONFIG` or `~/.config/rclone/rclone.conf`) of type `s3` and "
         "`local`\ncan be named too; ours win where names are equal.\n"
         "\n## Without a file\n\n"
         "Where no file defines a group, `godwit run` makes the group `backups` of these "
         "variables:\n\n| variable | values | default | meaning |\n|---|---|---|---|\n";
  for (const service::KeyInfo& variable : service::group_variables()) {
    out << "| `" << variable.name << "` | " << variable.values << " | " << variable.fallback
        << " | " << variable.help << " |\n";
  }
  return out.str();
}

struct ReferenceArguments {
  std::string form;
  std::string directory;
};

Pages pages_of(Session& session, const CLI::App& app, const std::string& form) {
  if (form == "man") return man_pages(app);
  if (form == "markdown") return markdown(app);
  if (form == "stores") return {{"stores.md", stores_page(session.registry())}};
  if (form == "config") return {{"config.md", config_page()}};
  return {{"openapi.json", service::openapi()}};
}

/// `app` is all that is parsed.
Task<int> write_pages(Session& session, const CLI::App& app, ReferenceArguments a) {
  const std::string here =
      a.directory.starts_with('/') ? "" : session.streams().working_directory + "/";
  Disk& disk = session.world().disk();
  for (const auto& [name, text] : pages_of(session, app, a.form)) {
    if (a.directory.empty()) {
      session.streams().out << text;
      continue;
    }
    const std::string path = here + a.directory + "/" + name;
    const std::string directory = path.substr(0, path.find_last_of('/'));
    GODWIT_CO_CHECK(disk.make_directory(directory, godwit::Access::shared));
    GODWIT_CO_CHECK(replace_file(disk, path, as_bytes(text)));
  }
  co_return kDone;
}

}  // namespace

void add_reference_command(CLI::App& app, Chosen& chosen) {
  const auto a = std::make_shared<ReferenceArguments>();
  CLI::App& command = *app.add_subcommand("reference", "write the manual");
  // Without a group: for packagers, not in the help.
  command.group("");
  command
      .add_option("FORM", a->form, "man, markdown (of the command line), stores, config, openapi")
      ->required()
      ->check(CLI::IsMember({"man", "markdown", "stores", "config", "openapi"}));
  command.add_option("--into", a->directory, "directory that gets the files (default: print them)");
  command.callback([&chosen, &app, a] {
    chosen = [&app, a](Session& session) { return write_pages(session, app, *a); };
  });
}

}  // namespace godwit::cli
