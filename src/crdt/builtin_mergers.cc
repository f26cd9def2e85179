#include "crdt/builtin_mergers.h"

#include <fmt/format.h>

#include <algorithm>
#include <compare>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <string_view>
#include <utility>

#include "crdt/json_text.h"

namespace godwit {
namespace {

using Json = nlohmann::json;

// The `counter` merger.

Result<void> check_counts(const std::string& name, const Json& counts) {
  if ((name != "p" && name != "n") || !counts.is_object()) {
    return fail(
        Error(Code::invalid_argument, fmt::format("not a counter: unexpected member '{}'", name))
            .with_hint(R"(a counter is {"p": {NODE: COUNT}, "n": {NODE: COUNT}})"));
  }
  for (const auto& [node, count] : counts.items()) {
    if (count.is_number_unsigned()) continue;
    return fail(Error(Code::invalid_argument,
                      fmt::format("not a count: {} of the node '{}'", count.dump(), node))
                    .with_hint("counts are non-negative 64-bit integers; decrements are counted in "
                               "\"n\""));
  }
  return {};
}

Result<Json> read_counter(const std::string& body) {
  GODWIT_TRY(Json counter, parse_json(body));
  if (!counter.is_object()) return fail(Code::invalid_argument, "not a counter: not an object");
  for (const auto& [name, counts] : counter.items()) GODWIT_CHECK(check_counts(name, counts));
  return counter;
}

// The `join` merger, for CRDT states.

/// Returns the precedence of a JSON type in a join. The higher rank wins.
int rank_of(const Json& value) {
  if (value.is_null()) return 0;
  if (value.is_boolean()) return value.get<bool>() ? 2 : 1;
  if (value.is_number()) return 3;
  if (value.is_string()) return 4;
  return value.is_array() ? 5 : 6;
}

Json join(const Json& left, const Json& right);

/// Returns the canonical form of `value`, which a join with itself leaves unchanged.
Json canonical(const Json& value) {
  if (!value.is_structured()) return value;
  return join(value, value.is_array() ? Json::array() : Json::object());
}

Json join_arrays(const Json& left, const Json& right) {
  std::map<std::string, Json> elements;
  for (const Json* const side : {&left, &right}) {
    for (const Json& item : *side) {
      Json element = canonical(item);
      std::string text = element.dump();
      elements.emplace(std::move(text), std::move(element));
    }
  }
  Json all = Json::array();
  for (auto& [text, element] : elements) all.push_back(std::move(element));
  return all;
}

Json join_objects(const Json& left, const Json& right) {
  Json all = Json::object();
  for (const auto& [name, value] : left.items()) all[name] = canonical(value);
  for (const auto& [name, value] : right.items()) {
    const auto existing = all.find(name);
    all[name] = existing == all.end() ? canonical(value) : join(*existing, value);
  }
  return all;
}

/// Returns the least upper bound of two JSON values.
Json join(const Json& left, const Json& right) {
  const int rank = rank_of(left);
  if (rank != rank_of(right)) return canonical(rank > rank_of(right) ? left : right);
  if (left.is_object()) return join_objects(left, right);
  if (left.is_array()) return join_arrays(left, right);
  // A long double holds 64-bit integers and doubles exactly. The text breaks ties: 1 vs 1.0.
  const auto key = [](const Json& value) {
    return std::pair(value.is_number() ? value.get<long double>() : 0, value.dump());
  };
  return key(left) < key(right) ? right : left;
}

// The `set` merger.

Result<void> add_elements(const std::string& body, std::set<std::string>& elements) {
  GODWIT_TRY(const Json array, parse_json(body));
  if (!array.is_array()) return fail(Code::invalid_argument, "not a set: not an array");
  for (const Json& element : array) {
    if (element.is_structured()) {
      return fail(Code::invalid_argument, "not a set: an element is an object or an array");
    }
    elements.insert(element.dump());
  }
  return {};
}

// The `max` and `min` mergers, for decimal numbers.

bool all_digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// A number in canonical form: no leading zeros in `integer`, no trailing zeros in `fraction`.
struct Decimal {
  bool negative = false;
  std::string integer;
  std::string fraction;

  [[nodiscard]] std::string to_text() const {
    return fmt::format("{}{}{}{}", negative ? "-" : "", integer.empty() ? "0" : integer,
                       fraction.empty() ? "" : ".", fraction);
  }
  std::strong_ordering operator<=>(const Decimal& other) const {
    if (negative != other.negative) return other.negative <=> negative;
    return negative ? other.compare_magnitude(*this) : compare_magnitude(other);
  }
  bool operator==(const Decimal&) const = default;

 private:
  [[nodiscard]] std::strong_ordering compare_magnitude(const Decimal& other) const {
    if (integer.size() != other.integer.size()) return integer.size() <=> other.integer.size();
    if (integer != other.integer) return integer <=> other.integer;
    return fraction <=> other.fraction;
  }
};

Result<Decimal> read_decimal(std::string_view body) {
  constexpr std::string_view kSpace = " \t\r\n";
  const std::size_t first = std::min(body.find_first_not_of(kSpace), body.size());
  std::string_view text = body.substr(first, body.find_last_not_of(kSpace) + 1 - first);
  Decimal decimal;
  decimal.negative = text.starts_with('-');
  if (decimal.negative) text.remove_prefix(1);
  const std::size_t point = std::min(text.find('.'), text.size());
  std::string_view integer = text.substr(0, point);
  std::string_view fraction = text.substr(point);
  const bool has_fraction = !fraction.empty();
  if (has_fraction) fraction.remove_prefix(1);
  if (!all_digits(integer) || (has_fraction && !all_digits(fraction))) {
    return fail(
        Error(Code::invalid_argument, "not a decimal number")
            .with_hint("use digits and a decimal point without an exponent, such as -12.50"));
  }
  integer.remove_prefix(std::min(integer.find_first_not_of('0'), integer.size()));
  decimal.integer = integer;
  decimal.fraction = fraction.substr(0, fraction.find_last_not_of('0') + 1);
  if (decimal.integer.empty() && decimal.fraction.empty()) decimal.negative = false;
  return decimal;
}

/// Parses both bodies and returns the smaller number first.
Result<std::pair<Decimal, Decimal>> in_order(const MergeInput& input) {
  GODWIT_TRY(Decimal ours, read_decimal(input.ours.body));
  GODWIT_TRY(Decimal theirs, read_decimal(input.theirs.body));
  if (theirs < ours) std::swap(ours, theirs);
  return std::pair(std::move(ours), std::move(theirs));
}

}  // namespace

Result<std::string> merge_counters(const MergeInput& input) {
  GODWIT_TRY(Json merged, read_counter(input.ours.body));
  GODWIT_TRY(const Json theirs, read_counter(input.theirs.body));
  for (const auto& [name, counts] : theirs.items()) {
    Json& own = merged.emplace(name, Json::object()).first.value();
    for (const auto& [node, count] : counts.items()) {
      Json& kept = own.emplace(node, count).first.value();
      kept = std::max(kept.get<std::uint64_t>(), count.get<std::uint64_t>());
    }
  }
  return merged.dump();
}

Result<std::string> merge_states(const MergeInput& input) {
  GODWIT_TRY(const Json ours, parse_json(input.ours.body));
  GODWIT_TRY(const Json theirs, parse_json(input.theirs.body));
  return join(ours, theirs).dump();
}

Result<std::string> merge_sets(const MergeInput& input) {
  std::set<std::string> elements;
  GODWIT_CHECK(add_elements(input.ours.body, elements));
  GODWIT_CHECK(add_elements(input.theirs.body, elements));
  return fmt::format("[{}]", fmt::join(elements, ","));
}

Result<std::string> merge_max(const MergeInput& input) {
  GODWIT_TRY(const auto numbers, in_order(input));
  return numbers.second.to_text();
}

Result<std::string> merge_min(const MergeInput& input) {
  GODWIT_TRY(const auto numbers, in_order(input));
  return numbers.first.to_text();
}

}  // namespace godwit
