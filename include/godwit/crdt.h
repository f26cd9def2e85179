#pragma once

#include <compare>
#include <concepts>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/units.h"

/// Conflict-free replicated data types (CRDTs): values that converge under concurrent updates.
/// Store them with `Database::merge` (godwit/database.h), or in any group whose merger is `join`.
/// Python's `godwit.crdt` binds these classes, so both languages can update the same key.
///
/// Errors: invalid_argument for text that is not UTF-8, and for a number that is not finite. A
/// failed call changes nothing. Thread safety: concurrent const access is safe.
/// Source: Shapiro, Preguica, Baquero, Zawirski: "A comprehensive study of Convergent and
/// Commutative Replicated Data Types", INRIA 2011.
namespace godwit::crdt {

/// The interface of every type below. `merge` is commutative, associative and idempotent.
/// `from_json` reverses `to_json`, and fails with invalid_argument for any other text.
template <class T>
concept State = std::regular<T> && requires(T state, const T& other, std::string_view json) {
  state.merge(other);
  { other.to_json() } -> std::same_as<std::string>;
  { T::from_json(json) } -> std::same_as<Result<T>>;
};

/// A JSON value, as an element of a set or the content of a register. Values compare by their JSON
/// text, so 1 and 1.0 differ. Numbers have the precision of 64-bit integers and doubles.
class Value {
 public:
  Value() = default;  ///< null
  Value(std::string_view text);
  Value(const char* text) : Value(std::string_view(text)) {}
  Value(const std::string& text) : Value(std::string_view(text)) {}
  Value(bool truth) : json_(truth ? "true" : "false") {}
  Value(std::integral auto number) : json_(std::to_string(number)) {}
  Value(double number);
  /// Parses any JSON text, including arrays and objects of up to 64 levels.
  [[nodiscard]] static Result<Value> from_json(std::string_view json);

  /// Returns compact JSON, with the members of objects in bytewise order.
  [[nodiscard]] const std::string& json() const { return json_; }
  // Each of these returns nullopt if the value has another type.
  [[nodiscard]] std::optional<std::string> as_string() const;
  [[nodiscard]] std::optional<std::int64_t> as_integer() const;
  [[nodiscard]] std::optional<double> as_number() const;

  std::strong_ordering operator<=>(const Value&) const = default;

 private:
  std::string json_ = "null";  ///< empty if the constructor's argument was invalid
};

/// A grow-only counter. Each writer increments its own count, under a unique `node_id`. After a
/// restart, a writer must load the stored counter or use a new ID.
class GCounter {
 public:
  using Counts = std::map<std::string, std::uint64_t>;

  /// Additional errors: limit_exceeded if the counter would exceed the range of `value`.
  [[nodiscard]] Result<void> increment(const std::string& node_id, std::uint64_t by = 1);
  /// Returns the sum of the counts, or the largest value of the type if merges have exceeded it.
  [[nodiscard]] std::int64_t value() const;
  [[nodiscard]] const Counts& counts() const { return counts_; }

  void merge(const GCounter& other);
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<GCounter> from_json(std::string_view json);
  bool operator==(const GCounter&) const = default;

 private:
  friend class PNCounter;
  Counts counts_;
};

/// A counter that can also be decremented: a pair of GCounters.
class PNCounter {
 public:
  [[nodiscard]] Result<void> increment(const std::string& node_id, std::uint64_t by = 1) {
    return up_.increment(node_id, by);
  }
  [[nodiscard]] Result<void> decrement(const std::string& node_id, std::uint64_t by = 1) {
    return down_.increment(node_id, by);
  }
  [[nodiscard]] std::int64_t value() const { return up_.value() - down_.value(); }

  void merge(const PNCounter& other);
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<PNCounter> from_json(std::string_view json);
  bool operator==(const PNCounter&) const = default;

 private:
  GCounter up_;
  GCounter down_;
};

/// The greatest number that any writer has set.
class Max {
 public:
  /// Additional errors: invalid_argument if `number` has another type.
  [[nodiscard]] Result<void> set(const Value& number);
  /// Returns null if no number was set.
  [[nodiscard]] const Value& value() const { return number_; }

  void merge(const Max& other);
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<Max> from_json(std::string_view json);
  bool operator==(const Max&) const = default;

 private:
  Value number_;
};

/// The smallest number that any writer has set. See Max.
class Min {
 public:
  [[nodiscard]] Result<void> set(const Value& number);
  [[nodiscard]] Value value() const;

  void merge(const Min& other) { negative_.merge(other.negative_); }
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<Min> from_json(std::string_view json);
  bool operator==(const Min&) const = default;

 private:
  Max negative_;
};

/// A grow-only set.
class GSet {
 public:
  [[nodiscard]] Result<void> add(const Value& element);
  [[nodiscard]] bool contains(const Value& element) const { return elements_.contains(element); }
  /// Returns the elements in order.
  [[nodiscard]] std::vector<Value> value() const { return {elements_.begin(), elements_.end()}; }

  void merge(const GSet& other);
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<GSet> from_json(std::string_view json);
  bool operator==(const GSet&) const = default;

 private:
  std::set<Value> elements_;
};

/// An observed-remove set: an addition wins over a concurrent removal. A removed element leaves a
/// tombstone of its own size plus about 80 bytes.
class ORSet {
 public:
  [[nodiscard]] Result<void> add(const Value& element);
  /// Does nothing if the element is absent.
  void remove(const Value& element);
  [[nodiscard]] bool contains(const Value& element) const;
  /// Returns the elements in order.
  [[nodiscard]] std::vector<Value> value() const;

  void merge(const ORSet& other);
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<ORSet> from_json(std::string_view json);
  bool operator==(const ORSet&) const = default;

 private:
  std::map<Value, std::set<std::string>> added_;  ///< a unique tag per addition
  std::set<std::string> removed_;                 ///< tags
};

/// A last-writer-wins register. Equal times are decided by `node_id`, and then by the value.
class LWWRegister {
 public:
  /// `time` defaults to now. Additional errors: invalid_argument for a time before 1970.
  [[nodiscard]] Result<void> set(const Value& value, const std::string& node_id,
                                 std::optional<WallTime> time = {});
  /// Returns null if the register was never set.
  [[nodiscard]] Value value() const;

  void merge(const LWWRegister& other);
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<LWWRegister> from_json(std::string_view json);
  bool operator==(const LWWRegister&) const = default;

 private:
  Value write_ = "";  ///< the string "TIME NODE VALUE", so that the greatest string wins
};

/// A multi-value register, which keeps all concurrently written values.
class MVRegister {
 public:
  /// Replaces all values that this copy has seen.
  [[nodiscard]] Result<void> set(const Value& value);
  /// Returns the distinct concurrent values: one without a conflict, and none if never set.
  [[nodiscard]] std::vector<Value> value() const { return values_.value(); }

  void merge(const MVRegister& other) { values_.merge(other.values_); }
  [[nodiscard]] std::string to_json() const;
  [[nodiscard]] static Result<MVRegister> from_json(std::string_view json);
  bool operator==(const MVRegister&) const = default;

 private:
  ORSet values_;
};

}  // namespace godwit::crdt
