#pragma once

#include <string>
#include <string_view>
#include <tuple>

#include "codec/codec.h"
#include "node/threads/engine.h"

// The types of which a table of calls (table.h) consists.
namespace godwit::node {

/// Determines what happens to a call whose server stops.
enum class CallKind : std::uint8_t {
  repeatable,  ///< A closing owner finishes the call. The client may repeat it.
  upkeep,      ///< A closing owner interrupts this long call, and the client repeats it.
  write        ///< The call is finished too, but is fenced, and repeated only if it had no effect.
};

/// The keys that a call can write or have copied. A library's `close` answers for these keys.
enum class WritesKeys : std::uint8_t { none, its_key, any };

struct CallInfo {
  std::string_view name;
  CallKind kind = CallKind::repeatable;
};

/// A call with its encoded arguments.
struct EncodedCall {
  CallInfo info;
  std::string arguments;
};

/// The types of a call. The first parameter of `function` stands for the place where it runs.
template <auto function>
struct CallType;
template <class R, class First, class... Args, R (*function)(First&, Args...)>
struct CallType<function> {
  using Place = First;
  using Arguments = std::tuple<std::remove_cvref_t<Args>...>;
  using Value = typename AsResult<R>::type::value_type;

  [[nodiscard]] static std::string encode(const std::remove_cvref_t<Args>&... args) {
    return codec::encode(args...);
  }
};
template <auto function>
using ValueOf = typename CallType<function>::Value;

/// The scope of a call that never leaves the node that has received it.
struct ThisNode {};

/// One call. `ShardScope` and `NodeScope` come from shard_scopes.h and node_scopes.h.
template <auto function, class ShardScope, class NodeScope, WritesKeys keys>
struct Row : CallInfo {
  using Shards = ShardScope;
  using Nodes = NodeScope;
  static constexpr auto kFunction = function;
  static constexpr WritesKeys kKeys = keys;
  static constexpr bool kSpansNodes = !std::same_as<NodeScope, ThisNode>;

  constexpr Row(std::string_view call, CallKind call_kind) : CallInfo{call, call_kind} {}
  [[nodiscard]] constexpr Row find(CallType<function> /*wanted*/) const { return *this; }
};

template <class... Rows>
struct Table : Rows... {
  constexpr explicit Table(Rows... rows) : Rows(rows)... {}
  using Rows::find...;

  /// Returns this table with further rows.
  template <class... More>
  [[nodiscard]] constexpr Table<Rows..., More...> with(More... more) const {
    return Table<Rows..., More...>(static_cast<const Rows&>(*this)..., more...);
  }
  /// Returns an array with the result of `convert` for each row.
  [[nodiscard]] auto map(auto convert) const {
    return std::array{convert(static_cast<const Rows&>(*this))...};
  }
  template <auto function, class... Args>
  [[nodiscard]] EncodedCall encode(const Args&... args) const {
    return {this->find(CallType<function>()), CallType<function>::encode(args...)};
  }
};
template <const auto& table, auto function>
using RowOf = decltype(table.find(CallType<function>()));

/// Decodes the arguments of `function`, passes them to `run`, and encodes the value of its task.
template <auto function, class Run>
[[nodiscard]] Task<std::string> run_encoded(std::string_view encoded, Run run) {
  using Arguments = typename CallType<function>::Arguments;
  GODWIT_CO_TRY(const Arguments arguments, codec::decode_arguments<Arguments>(encoded));
  const auto result = co_await std::apply(run, arguments);
  if (!result) co_return fail(result.error());
  if constexpr (std::is_void_v<ValueOf<function>>) {
    co_return std::string();
  } else {
    co_return codec::encode(*result);
  }
}

/// Awaits the result of `run_encoded` in another process, and decodes it.
template <class Value>
[[nodiscard]] Task<Value> decoded(Task<std::string> call) {
  GODWIT_CO_TRY(const std::string answer, co_await std::move(call));
  co_return codec::decode<Value>(answer);
}

}  // namespace godwit::node
