#pragma once

#include <algorithm>
#include <memory>
#include <string>

#include "cli/app.h"
#include "cli/common/command.h"
#include "cli/common/daemon_calls.h"
#include "cli/service_client.h"

// Helpers for the commands that call the daemon.
namespace godwit::cli {

/// A progress line on the terminal, erased on destruction.
class StatusLine {
 public:
  explicit StatusLine(Session& session) : session_(session), draws_(session.wants_progress()) {}
  StatusLine(StatusLine&&) = delete;
  ~StatusLine() { erase(); }

  /// Returns the usable width in characters.
  [[nodiscard]] std::size_t width() const {
    return std::max(session_.streams().terminal_width, kNarrowest) - 1;
  }
  void draw(const std::string& text) {
    if (draws_) session_.streams().err << "\r\x1b[K" << text.substr(0, width()) << std::flush;
  }
  /// Call before printing anything else.
  void erase() { draw(""); }

 private:
  static constexpr std::size_t kNarrowest = 20;

  Session& session_;
  bool draws_;
};

/// Translates `ls` and `rm`, which people guess, for an ACTION argument.
[[nodiscard]] inline std::string full_action(const std::string& word) {
  if (word == "ls") return "list";
  return word == "rm" ? "remove" : word;
}

struct GroupKey {
  std::string group;
  std::string key;
};

/// Splits "[GROUP:]KEY". The text before a colon is a group only if the daemon has such a group.
[[nodiscard]] Task<GroupKey> split_group(ServiceClient& client, const std::string& text);

/// Prints the versions of [GROUP:]KEY, for `ls --versions`.
[[nodiscard]] Task<int> list_versions(Session& session, const ServiceOptions& service,
                                      const std::string& text);

/// Like `add_command`, but adds the options that locate the daemon. `A` must have a member
/// `ServiceOptions service`.
template <class A>
CLI::App& add_service_command(CLI::App& app, ChosenCommand& chosen, const std::shared_ptr<A>& a,
                              const char* name, const char* help,
                              Task<int> (*runner)(Session&, const A&)) {
  CLI::App& command = add_command(app, chosen, a, name, help, runner);
  add_api_options(command, kGodwit, a->service);
  return command;
}

}  // namespace godwit::cli
