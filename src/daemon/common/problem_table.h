#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/enum_names.h"
#include "base/severity.h"
#include "json/shape.h"

// A daemon describes each kind of problem once, in a `ProblemTable`. Its status, doctor, console,
// metrics and events only present the resulting `Attention`s.
namespace godwit::daemon {

/// An instruction, a command, or an instruction that introduces a command.
struct RemedyStep {
  std::string text = {};
  std::string command = {};
};
using Remedy = std::vector<RemedyStep>;

/// How the console presents a kind of problem.
struct ConsoleHint {
  std::string page = {};        ///< where the problem is resolved; empty for the overview
  bool refuses_writes = false;  ///< the message explains why the group refuses writes
};

/// What a problem concerns. A table's remedies refer to these fields, as in "--group {group}".
struct ProblemSubject {
  std::string group = {};     ///< a group or a cluster
  std::string target = {};    ///< a store or a server; empty for the whole group or cluster
  std::string resource = {};  ///< anything else that is at fault, such as a file or a service
};

/// One occurrence of a problem. `kind` and `subject` identify it over time.
struct Attention {
  std::string kind;  ///< for output only; see `is`
  Severity severity = Severity::problem;
  ProblemSubject subject = {};
  std::string message = {};  ///< follows the name of `subject.target`, if there is one
  std::string consequence = {};
  Remedy remedy = {};
  ConsoleHint console = {};
  bool is_symptom = false;  ///< of an open incident, which has the remedy and raises the alert

  template <class Kind>
  [[nodiscard]] bool is(Kind other) const {
    return kind == enum_name(other);
  }
  /// Returns the remedy as one line.
  [[nodiscard]] std::string todo() const;
};

[[nodiscard]] Shape shape_of(const RemedyStep& step);
[[nodiscard]] Shape shape_of(const Attention& attention);

/// Replaces "{group}", "{target}" and "{resource}". REQUIRES: `remedy` has no other braces.
[[nodiscard]] Remedy filled_in(Remedy remedy, const ProblemSubject& subject);

/// Describes the enumerators of `Kind`, whose names are those of the problems. Thread-safe.
template <class Kind>
class ProblemTable {
 public:
  struct Row {  // NOLINT(*-member-init): each row gives its kind and severity
    Kind kind;
    Severity severity;
    std::string_view consequence;
    Remedy remedy;
    ConsoleHint console = {};
  };

  /// REQUIRES: each enumerator has exactly one row.
  ProblemTable(std::initializer_list<Row> rows) : rows_(rows) {
    for_each_name<Kind>([this](std::string_view /*name*/, Kind kind) {
      GODWIT_ASSERT(std::ranges::count(rows_, kind, &Row::kind) == 1);
    });
  }

  /// Returns an occurrence of `kind`. A caller that knows the cause may then replace the remedy.
  [[nodiscard]] Attention describe(Kind kind, const ProblemSubject& subject,
                                   std::string message) const {  // NOLINT(*-value-param): moved
    const Row& row = *std::ranges::find(rows_, kind, &Row::kind);
    return {.kind = std::string(enum_name(kind)),
            .severity = row.severity,
            .subject = subject,
            .message = std::move(message),
            .consequence = std::string(row.consequence),
            .remedy = filled_in(row.remedy, subject),
            .console = row.console};
  }

 private:
  std::vector<Row> rows_;
};

}  // namespace godwit::daemon
