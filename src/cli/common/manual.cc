#include "cli/common/manual.h"

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <algorithm>

#include "base/version.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr const char* kMarkdownForm = "markdown --into docs/reference";

std::string program_of(const CLI::App& command) {
  return command.get_parent() == nullptr ? command.get_name() : program_of(*command.get_parent());
}

std::string names_of(const CLI::Option& option) {
  std::string names;
  for (const std::string& name : option.get_snames()) names += fmt::format("-{}, ", name);
  for (const std::string& name : option.get_lnames()) names += fmt::format("--{}, ", name);
  if (names.empty()) return option.get_name();
  names.resize(names.size() - 2);
  if (option.get_items_expected_max() > 0) names += " VALUE";
  return names;
}

/// Returns the text below a command's options, without its leading blank line.
std::string footer_of(const CLI::App& command) {
  std::string footer = command.get_footer();
  return footer.erase(0, footer.find_first_not_of('\n'));
}

/// Returns the direct subcommands, except hidden ones.
std::vector<const CLI::App*> commands_of(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* command) { return !command->get_group().empty(); });
}

/// Returns the visible subcommands at all levels below `parent`.
std::vector<const CLI::App*> all_commands(const CLI::App& parent) {
  std::vector<const CLI::App*> all = commands_of(parent);
  for (const CLI::App* command : commands_of(parent)) {
    std::ranges::copy(all_commands(*command), std::back_inserter(all));
  }
  return all;
}

/// Returns "godwit bucket create", or "godwit-bucket-create" if `separator` is "-".
std::string full_name(const CLI::App& command, const std::string& separator = " ") {
  const CLI::App* parent = command.get_parent();
  return parent == nullptr ? command.get_name()
                           : full_name(*parent, separator) + separator + command.get_name();
}

std::string usage(const CLI::App& command) {
  std::string text = full_name(command) + " [OPTIONS]";
  if (!commands_of(command).empty()) text += " COMMAND";
  for (const CLI::Option* option : command.get_options()) {
    if (!option->get_positional()) continue;
    const std::string name = option->get_name(/*positional=*/true);
    text += option->get_required() ? " " + name : fmt::format(" [{}]", name);
  }
  return text;
}

void add_options(std::string& out, const CLI::App& command) {
  out += "\n| option | meaning |\n|---|---|\n";
  for (const CLI::Option* option : command.get_options()) {
    std::string help = option->get_description();
    if (!option->get_default_str().empty())
      help += fmt::format(" (default: {})", option->get_default_str());
    out += fmt::format("| `{}` | {} |\n", names_of(*option), help);
  }
}

/// Returns a command's file name, such as "bucket-create.md".
std::string page_name(const CLI::App& command) {
  return full_name(command, "-").substr(program_of(command).size() + 1) + ".md";
}

/// Writes a table of subcommands. `folder` is the relative path to their pages.
void add_commands(std::string& out, const CLI::App& parent, const std::string& folder) {
  out += "\n| command | what it does |\n|---|---|\n";
  for (const CLI::App* command : commands_of(parent)) {
    out += fmt::format("| [{}]({}{}) | {} |\n", command->get_name(), folder, page_name(*command),
                       command->get_description());
  }
}

std::string command_page(const CLI::App& command) {
  std::string out =
      fmt::format("{}`{}`: {}. [Options of every command](../cli.md#options-of-every-command).\n",
                  heading(program_of(command), full_name(command), kMarkdownForm), usage(command),
                  command.get_description());
  if (!commands_of(command).empty()) add_commands(out, command, "");
  add_options(out, command);
  out += fmt::format("\n```\n{}\n```\n", footer_of(command));
  return out;
}

/// Escapes text for troff, including control characters at the start of a line.
std::string troff(const std::string& text) {
  std::string escaped;
  for (const char c : text) {
    const bool starts_line = escaped.empty() || escaped.ends_with('\n');
    if (starts_line && (c == '.' || c == '\'')) escaped += "\\&";
    if (c == '\\' || c == '-') escaped += '\\';
    escaped += c == '\\' ? 'e' : c;
  }
  return escaped;
}

void add_man_options(std::string& out, const CLI::App& command) {
  for (const CLI::Option* option : command.get_options()) {
    out += fmt::format(".TP\n\\fB{}\\fR\n{}\n", troff(names_of(*option)),
                       troff(option->get_description()));
  }
}

/// Writes the title and the NAME section. `name` is like "godwit-sync".
void begin_man_page(std::string& out, const std::string& name, const CLI::App& command) {
  out += fmt::format(".TH {} 1 2026-11-21 \"{} {}\" \"User Commands\"\n.SH NAME\n{} \\- {}\n",
                     upper(name), program_of(command), kVersion, troff(name),
                     troff(command.get_description()));
}

void add_man_commands(std::string& out, const CLI::App& parent) {
  out += fmt::format(".SH COMMANDS\nEach command has its own page, such as\n.BR {} (1).\n",
                     troff(full_name(*commands_of(parent).front(), "-")));
  for (const CLI::App* command : commands_of(parent)) {
    out += fmt::format(".TP\n\\fB{}\\fR\n{}\n", troff(command->get_name()),
                       troff(command->get_description()));
  }
}

std::string command_man_page(const CLI::App& command) {
  std::string out;
  begin_man_page(out, full_name(command, "-"), command);
  out += fmt::format(".SH SYNOPSIS\n{}\n", troff(usage(command)));
  if (!commands_of(command).empty()) add_man_commands(out, command);
  out += ".SH OPTIONS\n";
  add_man_options(out, command);
  out += fmt::format(
      ".SH EXAMPLES\n.nf\n{}\n.fi\n.SH SEE ALSO\n.BR {} (1)\n"
      "for the options of every command\n",
      troff(footer_of(command)), troff(program_of(command)));
  return out;
}

constexpr const char* kSecretsSection = R"(
## Secrets

| value | meaning |
|---|---|
| `"env:NAME"` | the environment variable NAME |
| `"file:PATH"` | the content of a file, without final line breaks |
| any other text | the secret itself |

A relative path is resolved in systemd's `$CREDENTIALS_DIRECTORY`. Any other file with a secret,
including a config file with an inline secret, may allow no more than mode 0640.
)";

void add_section(std::string& out, const config::SectionInfo& section) {
  out += fmt::format("\n## `[{}]`\n\n| key | values | default | meaning |\n|---|---|---|---|\n",
                     section.name);
  for (const config::KeyInfo& key : section.keys) {
    const std::string fallback = key.fallback.empty() ? "" : fmt::format("`{}`", key.fallback);
    out += fmt::format("| `{}` | {} | {} | {} |\n", key.name, key.values, fallback, key.help);
  }
}

}  // namespace

std::string heading(std::string_view program, const std::string& title, const std::string& form) {
  return fmt::format("# {}\n\n<!-- Generated by `{} reference {}`. Do not edit. -->\n\n", title,
                     program, form);
}

Pages markdown_pages(const CLI::App& app) {
  Pages pages;
  std::string out = fmt::format(
      "{}{}\n", heading(app.get_name(), "The command line", kMarkdownForm), app.get_description());
  add_commands(out, app, "cli/");
  for (const CLI::App* command : all_commands(app)) {
    pages["cli/" + page_name(*command)] = command_page(*command);
  }
  out += fmt::format("\n```\n{}\n```\n\n## Options of every command\n", footer_of(app));
  add_options(out, app);
  pages["cli.md"] = out;
  return pages;
}

Pages man_pages(const CLI::App& app) {
  Pages pages;
  std::string out;
  begin_man_page(out, app.get_name(), app);
  out += fmt::format(".SH SYNOPSIS\n.B {}\n.I COMMAND\n[\\fIOPTIONS\\fR] \\fIARGUMENTS\\fR\n",
                     troff(app.get_name()));
  add_man_commands(out, app);
  for (const CLI::App* command : all_commands(app)) {
    pages[full_name(*command, "-") + ".1"] = command_man_page(*command);
  }
  out += ".SH OPTIONS\n";
  add_man_options(out, app);
  out += fmt::format(".SH NOTES\n.nf\n{}\n.fi\n", troff(footer_of(app)));
  pages[app.get_name() + ".1"] = out;
  return pages;
}

std::string code_list(const std::vector<std::string>& names) {
  return fmt::format("`{}`", fmt::join(names, "`, `"));
}

void add_config_sections(std::string& out, const std::vector<config::SectionInfo>& sections) {
  out += kSecretsSection;
  for (const config::SectionInfo& section : sections) add_section(out, section);
}

Task<int> write_pages(Invocation& session, Pages pages, std::string into) {
  Disk& disk = session.world().disk();
  for (const auto& [name, text] : pages) {
    if (into.empty()) {
      session.streams().out << text;
      continue;
    }
    const std::string path = fmt::format("{}/{}", session.absolute(into), name);
    const std::string directory = path.substr(0, path.find_last_of('/'));
    GODWIT_CO_CHECK(disk.make_directory(directory, godwit::Access::shared));
    GODWIT_CO_CHECK(replace_file(disk, path, as_bytes(text)));
  }
  co_return kDone;
}

CLI::App& add_reference_options(CLI::App& app, const std::vector<std::string>& forms,
                                ReferenceArguments& a) {
  CLI::App& command = *app.add_subcommand("reference", "generate the reference documentation");
  // The command is meant for packagers. CLI11 omits it from the help if its help group is "".
  command.group("");
  command.add_option("FORM", a.form, "the pages to generate")
      ->required()
      ->check(CLI::IsMember(forms));
  command.add_option("--into", a.directory, "output directory (default: print to standard output)");
  return command;
}

}  // namespace godwit::cli
