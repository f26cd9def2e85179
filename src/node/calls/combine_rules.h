#pragma once

#include <algorithm>
#include <boost/pfr/tuple_size.hpp>
#include <functional>
#include <tuple>

// The vocabulary in which a struct declares how the values of two shards combine:
//
//   void combine(Usage& all, const Usage& part) {
//     by_rules(all, part, kSum(&Usage::objects, &Usage::bytes), kMax(&Usage::newest));
//   }
//
// There is no default rule, so a new field does not compile until it has one.
namespace godwit::combining {

/// A rule, and the fields to which it applies.
template <class Merge, class... Member>
struct RuledFields {
  static constexpr std::size_t kCount = sizeof...(Member);
  Merge merge;
  std::tuple<Member...> members;

  template <class T>
  void apply(T& all, const T& part) const {
    std::apply([&](auto... member) { (merge(all.*member, part.*member), ...); }, members);
  }
};

template <class Merge>
struct Rule {
  Merge merge;

  template <class... Member>
  RuledFields<Merge, Member...> operator()(Member... members) const {
    return {merge, {members...}};
  }
};
template <class Merge>
Rule(Merge) -> Rule<Merge>;

template <class T, class... Fields>
void by_rules(T& all, const T& part, const Fields&... fields) {
  static_assert((Fields::kCount + ...) == boost::pfr::tuple_size_v<T>, "each field needs one rule");
  (fields.apply(all, part), ...);
}

inline constexpr Rule kSum{[](auto& all, const auto& part) { all += part; }};
inline constexpr Rule kMax{[](auto& all, const auto& part) { all = std::max(all, part); }};
inline constexpr Rule kMin{[](auto& all, const auto& part) { all = std::min(all, part); }};
inline constexpr Rule kAny{[](bool& all, bool part) { all = all || part; }};
inline constexpr Rule kEvery{[](bool& all, bool part) { all = all && part; }};
/// Keeps the value of the first shard, which is usually that of all shards.
inline constexpr Rule kFirst{[](auto& /*all*/, const auto& /*part*/) {}};
/// Leaves the field to the caller, which computes it from the other fields.
inline constexpr auto kDerived = kFirst;
/// Keeps the first text that is not empty.
inline constexpr Rule kFirstText{[](auto& all, const auto& part) {
  if (all.empty()) all = part;
}};
/// Applies the function `combine` of the field's type.
inline constexpr Rule kNested{[](auto& all, const auto& part) { combine(all, part); }};
inline constexpr Rule kAppend{
    [](auto& all, const auto& part) { std::ranges::copy(part, std::inserter(all, all.end())); }};

/// Takes the first of `worst_first` that any shard has.
template <class... E>
auto worst_of(E... worst_first) {
  return Rule{[=](auto& all, const auto& part) {
    for (const auto value : {worst_first...}) {
      if (part == value) all = value;
      if (all == value) return;
    }
  }};
}

/// Applies `rule` to an optional value that is present if any shard has it.
auto if_any_has(auto rule) {
  return Rule{[=](auto& all, const auto& part) {
    if (all && part) rule.merge(*all, *part);
    if (!all) all = part;
  }};
}

/// Applies `rule` to an optional value that is unknown unless every shard has it.
auto if_all_have(auto rule) {
  return Rule{[=](auto& all, const auto& part) {
    if (all && part) rule.merge(*all, *part);
    if (!part) all.reset();
  }};
}

/// Joins short lists, and applies `rule` to the entries that agree in all `keys`.
auto matched(auto rule, auto... keys) {
  return Rule{[=](auto& all, const auto& part) {
    for (const auto& entry : part) {
      const auto known = std::ranges::find_if(all, [&](const auto& other) {
        return ((std::invoke(keys, other) == std::invoke(keys, entry)) && ...);
      });
      if (known == all.end()) {
        all.push_back(entry);
      } else {
        rule.merge(*known, entry);
      }
    }
  }};
}

/// Applies rules to the fields of a small struct that has no `combine`.
auto fieldwise(auto... fields) {
  return Rule{[=](auto& all, const auto& part) { by_rules(all, part, fields...); }};
}

/// Joins maps, and applies `rule` to the values of equal keys.
auto per_key(auto rule) {
  return Rule{[=](auto& all, const auto& part) {
    for (const auto& [key, value] : part) {
      if (const auto [entry, is_new] = all.emplace(key, value); !is_new)
        rule.merge(entry->second, value);
    }
  }};
}

}  // namespace godwit::combining
