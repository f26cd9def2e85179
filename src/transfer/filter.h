#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/object.h"

namespace godwit::transfer {

enum class FilterAction : std::uint8_t { include, exclude };

/// A glob pattern for keys: `*` and `?` do not match '/', `**` does; also `[a-z]`, `{a,b}` and `\`
/// escapes. A leading '/' anchors the pattern at the start of the key. Otherwise the pattern may
/// start at any path component ("*.tmp" matches "a/b.tmp"). A trailing '/' matches only folders.
/// docs/reference/patterns.md documents the syntax for users.
class Glob {
 public:
  /// Errors: invalid_argument for an empty pattern, unbalanced brackets or another tool's syntax.
  [[nodiscard]] static Result<Glob> parse(std::string_view pattern);
  /// Returns true if the pattern matches `key` or, with a trailing '/', a parent folder of `key`.
  [[nodiscard]] bool matches(std::string_view key) const;
  /// Returns true if the pattern matches `key` or any parent folder of `key`.
  [[nodiscard]] bool covers(std::string_view key) const;
  /// Returns true if the pattern matches every folder, as rsync rules use to descend into folders.
  [[nodiscard]] bool is_each_folder() const { return pattern_ == "*/" || pattern_ == "**/"; }
  [[nodiscard]] const std::string& pattern() const { return pattern_; }

 private:
  /// Selects where a match may end: at the end of the key, at the end of a folder name, or either.
  enum class End : std::uint8_t { key, folder, either };
  [[nodiscard]] bool matches_to(End end, std::string_view key) const;

  std::string pattern_;
  std::vector<std::string> alternatives_;  // the pattern with braces expanded
};

struct FilterRule {
  FilterAction action = FilterAction::include;
  Glob glob;
};

/// Selects the objects that a sync processes. Other objects are not copied, deleted or counted.
struct Filter {
  /// The first matching rule decides. A key that matches no rule is included, unless all rules are
  /// include rules. Excluding a folder excludes everything under it.
  std::vector<FilterRule> rules;
  std::optional<Bytes> min_size;
  std::optional<Bytes> max_size;
  /// Bounds on the time since the last modification, measured at the start of the run.
  std::optional<Duration> min_age;
  std::optional<Duration> max_age;

  [[nodiscard]] bool takes_key(std::string_view key) const;
  /// Returns true if a rule explicitly excludes `key`.
  [[nodiscard]] bool excludes(std::string_view key) const;
  /// Returns true if `entry` passes the key, size and age filters. `now` is the start of the run.
  [[nodiscard]] bool takes(const ListEntry& entry, WallTime now) const;

 private:
  [[nodiscard]] const FilterRule* rule_for(std::string_view key) const;
};

/// Parses a rules file with one "+ GLOB" or "- GLOB" per line. Ignores blank lines, surrounding
/// whitespace and lines that start with '#' or ';'. Errors: invalid_argument with the line number.
[[nodiscard]] Result<std::vector<FilterRule>> parse_rules(std::string_view text);

}  // namespace godwit::transfer
