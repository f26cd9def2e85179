#include "transfer/filter.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace godwit::transfer {
namespace {

constexpr std::size_t kMaxAlternatives = 1024;
constexpr auto kNone = std::string_view::npos;

std::unexpected<Error> bad_pattern(std::string_view pattern, std::string_view why) {
  return fail(Code::invalid_argument, fmt::format("pattern '{}': {}", pattern, why));
}

/// Returns the index of the '}' that matches the '{' at `open`, or kNone.
std::size_t closing_brace(std::string_view pattern, std::size_t open) {
  int depth = 0;
  for (std::size_t i = open; i < pattern.size(); ++i) {
    if (pattern[i] == '\\') {
      ++i;
    } else if (pattern[i] == '{') {
      ++depth;
    } else if (pattern[i] == '}' && --depth == 0) {
      return i;
    }
  }
  return kNone;
}

std::size_t find_unescaped(std::string_view pattern, char wanted) {
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '\\') {
      ++i;
    } else if (pattern[i] == wanted) {
      return i;
    }
  }
  return kNone;
}

std::vector<std::string_view> split_alternatives(std::string_view inside) {
  std::vector<std::string_view> pieces;
  int depth = 0;
  std::size_t start = 0;
  for (std::size_t i = 0; i < inside.size(); ++i) {
    if (inside[i] == '\\') {
      ++i;
    } else if (inside[i] == '{') {
      ++depth;
    } else if (inside[i] == '}') {
      --depth;
    } else if (inside[i] == ',' && depth == 0) {
      pieces.push_back(inside.substr(start, i - start));
      start = i + 1;
    }
  }
  pieces.push_back(inside.substr(start));
  return pieces;
}

Result<void> expand_braces(std::string_view pattern, std::vector<std::string>& into) {
  std::vector<std::string> pending = {std::string(pattern)};
  while (!pending.empty()) {
    const std::string next = std::move(pending.back());
    pending.pop_back();
    const std::size_t open = find_unescaped(next, '{');
    if (open == kNone) {
      if (find_unescaped(next, '}') != kNone) return bad_pattern(pattern, "'}' without '{'");
      into.push_back(next);
    } else {
      const std::size_t close = closing_brace(next, open);
      if (close == kNone) return bad_pattern(pattern, "'{' without '}'");
      const std::string_view whole = next;
      const auto pieces = split_alternatives(whole.substr(open + 1, close - open - 1));
      for (auto piece = pieces.rbegin(); piece != pieces.rend(); ++piece) {
        pending.push_back(next.substr(0, open) + std::string(*piece) + next.substr(close + 1));
      }
    }
    if (into.size() + pending.size() > kMaxAlternatives) {
      return bad_pattern(pattern, "more than 1024 alternatives");
    }
  }
  return {};
}

/// Returns the index of the ']' that closes the character class at `open`, or kNone.
std::size_t closing_bracket(std::string_view pattern, std::size_t open) {
  std::size_t i = open + 1;
  if (i < pattern.size() && (pattern[i] == '!' || pattern[i] == '^')) ++i;
  if (i < pattern.size() && pattern[i] == ']') ++i;
  return pattern.find(']', i);
}

bool class_has(std::string_view inside, char c) {
  const bool negated = !inside.empty() && (inside[0] == '!' || inside[0] == '^');
  if (negated) inside.remove_prefix(1);
  bool found = false;
  for (std::size_t i = 0; i < inside.size(); ++i) {
    if (i + 2 < inside.size() && inside[i + 1] == '-') {
      found = found || (inside[i] <= c && c <= inside[i + 2]);
      i += 2;
    } else {
      found = found || inside[i] == c;
    }
  }
  return found != negated && c != '/';
}

std::size_t character_length(std::string_view text, std::size_t at) {
  std::size_t length = 1;
  while (at + length < text.size() &&
         (static_cast<unsigned char>(text[at + length]) & 0xC0) == 0x80) {
    ++length;
  }
  return length;
}

/// Matches one literal, `?` or character class, and advances `p` and `t` on success.
bool step(std::string_view pattern, std::size_t& p, std::string_view text, std::size_t& t) {
  if (t == text.size()) return false;
  if (pattern[p] == '?') {
    if (text[t] == '/') return false;
    t += character_length(text, t);
    ++p;
    return true;
  }
  if (pattern[p] == '[') {
    const std::size_t close = closing_bracket(pattern, p);
    if (!class_has(pattern.substr(p + 1, close - p - 1), text[t])) return false;
    p = close + 1;
    ++t;
    return true;
  }
  const std::size_t literal = pattern[p] == '\\' && p + 1 < pattern.size() ? p + 1 : p;
  if (pattern[literal] != text[t]) return false;
  p = literal + 1;
  ++t;
  return true;
}

/// A backtracking point: the pattern position after a star, and the end of the star's match.
struct Star {
  std::size_t pattern = kNone;
  std::size_t text = 0;
};

/// Matches `pattern` at the start of `text`. `may_end(position)` decides where a match may end.
/// Backtracks only to the last `*` and the last `**`: extending an earlier star cannot help.
template <class F>
bool match_here(std::string_view pattern, std::string_view text, F may_end) {
  Star single_star;
  Star double_star;
  std::size_t p = 0;
  std::size_t t = 0;
  for (;;) {
    if (p == pattern.size() && may_end(t)) return true;
    if (p < pattern.size() && pattern[p] == '*') {
      const bool deep = p + 1 < pattern.size() && pattern[p + 1] == '*';
      p += deep ? 2 : 1;
      (deep ? double_star : single_star) = {p, t};
      if (deep) single_star = {};
      continue;
    }
    if (p < pattern.size() && step(pattern, p, text, t)) continue;
    if (single_star.pattern != kNone && single_star.text < text.size() &&
        text[single_star.text] != '/') {
      p = single_star.pattern;
      t = ++single_star.text;
    } else if (double_star.pattern != kNone && double_star.text < text.size()) {
      single_star = {};
      p = double_star.pattern;
      t = ++double_star.text;
    } else {
      return false;
    }
  }
}

Result<void> check_classes(std::string_view pattern) {
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '\\') {
      ++i;
    } else if (pattern[i] == '[') {
      const std::size_t close = closing_bracket(pattern, i);
      if (close == kNone) return bad_pattern(pattern, "'[' without ']'");
      if (pattern.substr(i, close - i).contains("[:")) {
        return bad_pattern(pattern, "named classes are not supported: write [a-z] for [[:lower:]]");
      }
      i = close;
    }
  }
  return {};
}

}  // namespace

Result<Glob> Glob::parse(std::string_view pattern) {
  if (pattern.empty() || pattern == "/") return bad_pattern(pattern, "is empty");
  // Reject rclone's regular expression syntax instead of silently matching nothing.
  if (pattern.starts_with("{{") && pattern.ends_with("}}")) {
    return bad_pattern(pattern, "regular expressions are not supported");
  }
  Glob glob;
  glob.pattern_ = pattern;
  GODWIT_CHECK(expand_braces(pattern, glob.alternatives_));
  for (const std::string& alternative : glob.alternatives_) {
    GODWIT_CHECK(check_classes(alternative));
  }
  return glob;
}

bool Glob::matches(std::string_view key) const { return matches_to(End::key, key); }

bool Glob::covers(std::string_view key) const { return matches_to(End::either, key); }

bool Glob::matches_to(End end, std::string_view key) const {
  return std::ranges::any_of(alternatives_, [end, key](std::string_view pattern) {
    const bool folders = pattern.ends_with('/');
    if (folders) pattern.remove_suffix(1);
    const End wanted = folders ? End::folder : end;
    const bool anchored = pattern.starts_with('/');
    if (anchored) pattern.remove_prefix(1);
    for (std::size_t start = 0; start != kNone;) {
      const std::string_view text = key.substr(start);
      const auto may_end = [text, wanted](std::size_t at) {
        return at == text.size() ? wanted != End::folder : text[at] == '/' && wanted != End::key;
      };
      if (match_here(pattern, text, may_end)) return true;
      const std::size_t slash = anchored ? kNone : key.find('/', start);
      start = slash == kNone ? kNone : slash + 1;
    }
    return false;
  });
}

const FilterRule* Filter::rule_for(std::string_view key) const {
  const auto decides = [key](const FilterRule& rule) {
    if (rule.action == FilterAction::exclude) return rule.glob.covers(key);
    return !rule.glob.is_each_folder() && rule.glob.matches(key);
  };
  const auto rule = std::ranges::find_if(rules, decides);
  return rule == rules.end() ? nullptr : &*rule;
}

bool Filter::takes_key(std::string_view key) const {
  if (const FilterRule* rule = rule_for(key)) return rule->action == FilterAction::include;
  const auto excludes = [](const FilterRule& rule) { return rule.action == FilterAction::exclude; };
  return rules.empty() || std::ranges::any_of(rules, excludes);
}

bool Filter::excludes(std::string_view key) const {
  const FilterRule* rule = rule_for(key);
  return rule != nullptr && rule->action == FilterAction::exclude;
}

Result<std::vector<FilterRule>> parse_rules(std::string_view text) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  constexpr std::string_view kBlank = " \t\r";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  std::vector<FilterRule> rules;
  std::size_t number = 0;
  while (!text.empty()) {
    std::string_view line = take_until(text, '\n');
    ++number;
    line.remove_prefix(std::min(line.find_first_not_of(kBlank), line.size()));
    line = line.substr(0, line.find_last_not_of(kBlank) + 1);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    const bool is_rule = line.size() > 2 && (line[0] == '+' || line[0] == '-') && line[1] == ' ';
    if (!is_rule) {
      return fail(
          Error(Code::invalid_argument, fmt::format("line {}: '{}' is not a rule", number, line))
              .with_hint("write '+ GLOB' or '- GLOB'"));
    }
    Result<Glob> glob = Glob::parse(line.substr(2));
    if (!glob) return fail(std::move(glob).error().with_context(fmt::format("line {}", number)));
    const auto action = line[0] == '+' ? FilterAction::include : FilterAction::exclude;
    rules.push_back({action, *std::move(glob)});
  }
  return rules;
}

bool Filter::takes(const ListEntry& entry, WallTime now) const {
  if (min_size && entry.size < *min_size) return false;
  if (max_size && entry.size > *max_size) return false;
  const Duration age = now - entry.modified;
  if (min_age && age < *min_age) return false;
  if (max_age && age > *max_age) return false;
  return rules.empty() || takes_key(entry.key);
}

}  // namespace godwit::transfer
