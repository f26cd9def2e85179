#pragma once

#include "node/calls/calls.h"

// The scopes that choose the shards of a call. Replies are joined by their type's `combine`, and
// the first error prevails. A change that fails in some shards stays in effect in the others.
//
// Libraries and daemons differ only in their `shards`, which offers `world()`, `count()` and
// `ask<function>(shard, args...)`. All arguments must outlive the tasks.
namespace godwit::node {

/// Returns the key or the prefix that a call's first argument names.
[[nodiscard]] std::string_view subject_of(const auto& first, const auto&... /*rest*/) {
  if constexpr (requires { first.key; }) {
    return first.key;
  } else if constexpr (requires { first.prefix; }) {
    return first.prefix;
  } else {
    return first;
  }
}

/// Calls all shards concurrently, and returns their results in order.
template <auto function>
[[nodiscard]] auto each_shard(const auto& shards, const auto&... args) {
  return ask_each<ValueOf<function>>(shards.world(), shards.count(), [&](std::uint32_t shard) {
    return shards.template ask<function>(shard, args...);
  });
}

/// The caller addresses each shard itself.
struct GivenShard {};

struct ShardOfKey {
  template <auto function>
  static Task<ValueOf<function>> run(const auto& shards, const auto&... args) {
    const Shard all{.count = shards.count()};
    return shards.template ask<function>(all.index_of(subject_of(args...)), args...);
  }
};

struct EveryShard {
  template <auto function>
  static Task<ValueOf<function>> run(const auto& shards, const auto&... args) {
    auto all = combined(co_await each_shard<function>(shards, args...));
    if constexpr (requires { cut_to_page(*all, args...); }) {
      if (all) cut_to_page(*all, args...);
    }
    co_return all;
  }
};

/// The shards that can hold keys with the call's prefix.
struct ShardsOfPrefix {
  [[nodiscard]] static std::uint32_t count(std::string_view prefix, std::uint32_t all) {
    return prefix.contains('/') ? 1 : all;
  }
  template <auto function>
  static Task<ValueOf<function>> run(const auto& shards, const auto&... args) {
    if (count(subject_of(args...), shards.count()) == 1)
      return ShardOfKey::run<function>(shards, args...);
    return EveryShard::run<function>(shards, args...);
  }
};

/// Returns the pages of one shard after another, unless a key or a prefix selects one shard.
struct ShardByShard {
  template <auto function>
  static Task<ValueOf<function>> run(const auto& shards, auto query) {
    bool has_one = ShardsOfPrefix::count(subject_of(query), shards.count()) == 1;
    if constexpr (requires { query.is_prefix; }) has_one = has_one || !query.is_prefix;
    if (has_one) co_return co_await ShardOfKey::run<function>(shards, query);
    GODWIT_CO_TRY(const auto cursor, ShardCursor::parse(query.start_after, shards.count()));
    query.start_after = cursor.position;
    GODWIT_CO_TRY(auto page, co_await shards.template ask<function>(cursor.shard.index, query));
    page.next = cursor.after(page.next);
    co_return page;
  }
};

/// Serves a call about an ID, which does not reveal its shard.
struct WhereverFound {
  template <auto function>
  static Task<void> run(const auto& shards, const auto&... args) {
    const auto results = co_await each_shard<function>(shards, args...);
    co_return *std::ranges::min_element(results, {}, [](const Result<void>& result) {
      return std::pair(!result, replica::is_not_found(result));
    });
  }
};

/// Gives each shard an equal share of a repair's `max_delete`.
struct SharingLimit {
  template <auto function>
  static Task<RepairReport> run(const auto& shards, const std::string& target,
                                RepairOptions options) {
    if (options.max_delete)
      *options.max_delete /= ShardsOfPrefix::count(options.prefix, shards.count());
    co_return co_await EveryShard::run<function>(shards, target, options);
  }
};

/// See `move_primaries`.
struct MovingTogether {
  template <auto function>
  static Task<MoveReport> run(const auto& shards, const MoveOptions& options) {
    const auto status = [&shards](std::uint32_t shard) {
      return shards.template ask<calls::node_status>(shard);
    };
    const auto move = [&shards](std::uint32_t shard, const MoveOptions& to) {
      return shards.template ask<function>(shard, to);
    };
    return move_primaries(shards.world(), {shards.count(), status, move}, options);
  }
};

}  // namespace godwit::node
