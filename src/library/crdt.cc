// Each state is JSON that only grows, and `merge` equals the engine's `join` merger on that JSON.
// The join treats arrays as sets, so a state holds each Value as a string of JSON text.
#include "godwit/crdt.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/checksum.h"
#include "crdt/builtin_mergers.h"
#include "crdt/json_text.h"
#include "world/real/system.h"

namespace godwit::crdt {
namespace {

using Json = nlohmann::json;

constexpr std::uint64_t kMaxCount = std::numeric_limits<std::int64_t>::max();

Result<void> check_value(const Value& value) {
  if (!value.json().empty()) return {};
  return fail(Code::invalid_argument, "the value is neither UTF-8 text nor a finite number");
}

std::unexpected<Error> not_a(std::string_view type) {
  return fail(Code::invalid_argument, fmt::format("the value is not the state of a {}", type));
}

/// Parses a state whose members have the names and the JSON types of those of `empty`. A missing
/// member is empty. A member that is null in `empty` may have any type.
Result<Json> parse_state(std::string_view text, std::string_view type, Json empty) {
  const auto parsed = parse_json(text);
  if (!parsed || !parsed->is_object()) return not_a(type);
  for (const auto& [name, member] : parsed->items()) {
    const auto expected = empty.find(name);
    if (expected == empty.end() || (!expected->is_null() && expected->type() != member.type()))
      return not_a(type);
    *expected = member;
  }
  return empty;
}

Result<GCounter::Counts> parse_counts(const Json& counts, std::string_view type) {
  if (!std::all_of(counts.begin(), counts.end(), std::mem_fn(&Json::is_number_unsigned)))
    return not_a(type);
  return counts.get<GCounter::Counts>();
}

Result<std::set<std::string>> parse_strings(const Json& strings, std::string_view type) {
  if (!strings.is_array() ||
      !std::all_of(strings.begin(), strings.end(), std::mem_fn(&Json::is_string)))
    return not_a(type);
  return strings.get<std::set<std::string>>();
}

/// Returns the greater of two scalars in the order of the `join` merger.
Value greater_of(const Value& one, const Value& other) {
  const auto joined = merge_states({.ours = {one.json()}, .theirs = {other.json()}});
  return Value::from_json(joined.value()).value();
}

/// Returns `number` with the opposite sign. REQUIRES: `number` is a number.
Value negated(const Value& number) {
  const std::string& text = number.json();
  return Value::from_json(text.starts_with('-') ? text.substr(1) : "-" + text).value();
}

/// Returns the value in "TIME NODE VALUE", where the first two fields contain no space.
Result<Value> value_of_write(const std::string& write) {
  if (write.empty()) return Value();
  const std::size_t space = write.find(' ', write.find(' ') + 1);
  if (space == std::string::npos) return not_a("LWWRegister");
  return Value::from_json(std::string_view(write).substr(space + 1));
}

}  // namespace

// Value.

Value::Value(std::string_view text) {
  const Json string = text;
  json_ = string.dump(-1, ' ', false, Json::error_handler_t::replace);
  if (json_ != string.dump(-1, ' ', false, Json::error_handler_t::ignore)) json_.clear();
}

Value::Value(double number) : json_(std::isfinite(number) ? Json(number).dump() : "") {}

Result<Value> Value::from_json(std::string_view json) {
  GODWIT_TRY(const Json parsed, parse_json(json));
  Value value;
  value.json_ = parsed.dump();
  return value;
}

std::optional<std::string> Value::as_string() const {
  const Json parsed = Json::parse(json_, nullptr, false);
  if (!parsed.is_string()) return std::nullopt;
  return parsed.get<std::string>();
}

std::optional<std::int64_t> Value::as_integer() const {
  const Json parsed = Json::parse(json_, nullptr, false);
  if (!parsed.is_number_integer()) return std::nullopt;
  if (parsed.is_number_unsigned() && parsed.get<std::uint64_t>() > kMaxCount) return std::nullopt;
  return parsed.get<std::int64_t>();
}

std::optional<double> Value::as_number() const {
  const Json parsed = Json::parse(json_, nullptr, false);
  if (!parsed.is_number()) return std::nullopt;
  return parsed.get<double>();
}

// Counters.

Result<void> GCounter::increment(const std::string& node_id, std::uint64_t by) {
  GODWIT_CHECK(check_value(node_id));
  if (by > kMaxCount - static_cast<std::uint64_t>(value()))
    return fail(Code::limit_exceeded, "the counter would exceed 63 bits");
  counts_[node_id] += by;
  return {};
}

std::int64_t GCounter::value() const {
  std::uint64_t sum = 0;
  for (const auto& [node, count] : counts_) sum += std::min(count, kMaxCount - sum);
  return static_cast<std::int64_t>(sum);
}

void GCounter::merge(const GCounter& other) {
  for (const auto& [node, count] : other.counts_) counts_[node] = std::max(counts_[node], count);
}

std::string GCounter::to_json() const { return Json{{"p", counts_}}.dump(); }

Result<GCounter> GCounter::from_json(std::string_view json) {
  GODWIT_TRY(const Json state, parse_state(json, "GCounter", {{"p", Json::object()}}));
  GCounter counter;
  GODWIT_TRY(counter.counts_, parse_counts(state["p"], "GCounter"));
  return counter;
}

void PNCounter::merge(const PNCounter& other) {
  up_.merge(other.up_);
  down_.merge(other.down_);
}

std::string PNCounter::to_json() const {
  return Json{{"n", down_.counts_}, {"p", up_.counts_}}.dump();
}

Result<PNCounter> PNCounter::from_json(std::string_view json) {
  GODWIT_TRY(const Json state,
             parse_state(json, "PNCounter", {{"n", Json::object()}, {"p", Json::object()}}));
  PNCounter counter;
  GODWIT_TRY(counter.up_.counts_, parse_counts(state["p"], "PNCounter"));
  GODWIT_TRY(counter.down_.counts_, parse_counts(state["n"], "PNCounter"));
  return counter;
}

// Extremes.

Result<void> Max::set(const Value& number) {
  if (!number.as_number()) return fail(Code::invalid_argument, "the value is not a finite number");
  number_ = greater_of(number_, number);
  return {};
}

void Max::merge(const Max& other) { number_ = greater_of(number_, other.number_); }

std::string Max::to_json() const { return fmt::format(R"({{"max":{}}})", number_.json()); }

Result<Max> Max::from_json(std::string_view json) {
  GODWIT_TRY(const Json state, parse_state(json, "Max", {{"max", nullptr}}));
  if (!state["max"].is_null() && !state["max"].is_number()) return not_a("Max");
  Max greatest;
  GODWIT_TRY(greatest.number_, Value::from_json(state["max"].dump()));
  return greatest;
}

Result<void> Min::set(const Value& number) {
  return negative_.set(number.as_number() ? negated(number) : number);
}

Value Min::value() const {
  return negative_.value() == Value() ? Value() : negated(negative_.value());
}

std::string Min::to_json() const {
  return fmt::format(R"({{"negative":{}}})", negative_.value().json());
}

Result<Min> Min::from_json(std::string_view json) {
  GODWIT_TRY(const Json state, parse_state(json, "Min", {{"negative", nullptr}}));
  const auto negative = Max::from_json(Json{{"max", state["negative"]}}.dump());
  if (!negative) return not_a("Min");
  Min smallest;
  smallest.negative_ = *negative;
  return smallest;
}

// Sets.

Result<void> GSet::add(const Value& element) {
  GODWIT_CHECK(check_value(element));
  elements_.insert(element);
  return {};
}

void GSet::merge(const GSet& other) {
  for (const Value& element : other.elements_) elements_.insert(element);
}

std::string GSet::to_json() const {
  Json texts = Json::array();
  for (const Value& element : elements_) texts.push_back(element.json());
  return Json{{"elements", std::move(texts)}}.dump();
}

Result<GSet> GSet::from_json(std::string_view json) {
  GODWIT_TRY(const Json state, parse_state(json, "GSet", {{"elements", Json::array()}}));
  GODWIT_TRY(const auto texts, parse_strings(state["elements"], "GSet"));
  GSet set;
  for (const std::string& text : texts) {
    const auto element = Value::from_json(text);
    if (!element) return not_a("GSet");
    set.elements_.insert(*element);
  }
  return set;
}

Result<void> ORSet::add(const Value& element) {
  GODWIT_CHECK(check_value(element));
  std::array<std::byte, 16> tag{};
  fill_from_system_random(tag);
  added_[element].insert(to_hex(tag));
  return {};
}

void ORSet::remove(const Value& element) {
  if (const auto found = added_.find(element); found != added_.end())
    removed_.insert(found->second.begin(), found->second.end());
}

bool ORSet::contains(const Value& element) const {
  const auto found = added_.find(element);
  const auto is_live = [this](const std::string& tag) { return !removed_.contains(tag); };
  return found != added_.end() && std::ranges::any_of(found->second, is_live);
}

std::vector<Value> ORSet::value() const {
  std::vector<Value> elements;
  for (const auto& [element, tags] : added_) {
    if (contains(element)) elements.push_back(element);
  }
  return elements;
}

void ORSet::merge(const ORSet& other) {
  if (this == &other) return;
  for (const auto& [element, tags] : other.added_) added_[element].insert(tags.begin(), tags.end());
  removed_.insert(other.removed_.begin(), other.removed_.end());
}

std::string ORSet::to_json() const {
  Json added = Json::object();
  for (const auto& [element, tags] : added_) added[element.json()] = tags;
  return Json{{"added", std::move(added)}, {"removed", removed_}}.dump();
}

Result<ORSet> ORSet::from_json(std::string_view json) {
  GODWIT_TRY(const Json state,
             parse_state(json, "ORSet", {{"added", Json::object()}, {"removed", Json::array()}}));
  ORSet set;
  GODWIT_TRY(set.removed_, parse_strings(state["removed"], "ORSet"));
  for (const auto& [text, list] : state["added"].items()) {
    const auto element = Value::from_json(text);
    if (!element) return not_a("ORSet");
    GODWIT_TRY(auto tags, parse_strings(list, "ORSet"));
    set.added_[*element].merge(tags);
  }
  return set;
}

// Registers.

Result<void> LWWRegister::set(const Value& value, const std::string& node_id,
                              std::optional<WallTime> time) {
  GODWIT_CHECK(check_value(value));
  if (!time) time = system_time();
  if (*time < WallTime()) return fail(Code::invalid_argument, "a time must not be before 1970");
  // Hexadecimal keeps the order of the IDs, and contains no space.
  write_ = greater_of(write_, fmt::format("{:020} {} {}", time->time_since_epoch().count(),
                                          to_hex(as_bytes(node_id)), value.json()));
  return {};
}

Value LWWRegister::value() const { return value_of_write(write_.as_string().value()).value(); }

void LWWRegister::merge(const LWWRegister& other) { write_ = greater_of(write_, other.write_); }

std::string LWWRegister::to_json() const { return fmt::format(R"({{"write":{}}})", write_.json()); }

Result<LWWRegister> LWWRegister::from_json(std::string_view json) {
  GODWIT_TRY(const Json state, parse_state(json, "LWWRegister", Json::object({{"write", ""}})));
  const auto write = state["write"].get<std::string>();
  if (!value_of_write(write)) return not_a("LWWRegister");
  LWWRegister latest;
  latest.write_ = write;
  return latest;
}

Result<void> MVRegister::set(const Value& value) {
  GODWIT_CHECK(check_value(value));
  for (const Value& seen : values_.value()) values_.remove(seen);
  return values_.add(value);
}

std::string MVRegister::to_json() const {
  return fmt::format(R"({{"values":{}}})", values_.to_json());
}

Result<MVRegister> MVRegister::from_json(std::string_view json) {
  GODWIT_TRY(const Json state, parse_state(json, "MVRegister", {{"values", Json::object()}}));
  auto values = ORSet::from_json(state["values"].dump());
  if (!values) return not_a("MVRegister");
  MVRegister all;
  all.values_ = *std::move(values);
  return all;
}

}  // namespace godwit::crdt
