#pragma once

#include "node/calls/calls.h"

// The scopes that choose the nodes of a call within one shard. A node is named by any of its
// stores, and this node also by "". `nodes` offers `world()`, `has_primary()`, `others()`, which is
// not empty, and `ask<function>(store, args...)`. All arguments must outlive the tasks.
namespace godwit::node {

/// In a group without a primary, runs the call here.
struct NodeOfPrimary {
  template <auto function>
  static Task<ValueOf<function>> run(const auto& nodes, const auto&... args) {
    GODWIT_CO_TRY(const GroupStatus status, co_await nodes.template ask<calls::node_status>(""));
    co_return co_await nodes.template ask<function>(status.primary, args...);
  }
};

/// Like `NodeOfPrimary`, for a read. Answers here while the primary's node is unreachable, and
/// names the primary in the value's `unreachable`.
struct PrimaryOrHere {
  static constexpr Duration kTimeout = std::chrono::seconds(10);

  template <auto function>
  static Task<ValueOf<function>> run(const auto& nodes, const auto&... args) {
    GODWIT_CO_TRY(const GroupStatus status, co_await nodes.template ask<calls::node_status>(""));
    auto value = co_await nodes.template ask<function>(status.primary, args...);
    if (value) co_return value;
    if (const Code code = value.error().code();
        code != Code::unavailable && code != Code::timed_out)
      co_return value;
    value = co_await nodes.template ask<function>("", args...);
    if (value) value->unreachable = status.primary;
    co_return value;
  }
};

struct NodeOfTarget {
  template <auto function>
  static Task<void> run(const auto& nodes, const std::string& target, const auto&... args) {
    return nodes.template ask<function>(target, target, args...);
  }
};

/// Asks all nodes concurrently. This node must succeed, and the `add_node` of the reply's type adds
/// the reply or the error of each other node.
struct EveryNode {
  template <auto function>
  static Task<ValueOf<function>> run(const auto& nodes, const auto&... args) {
    const std::vector<std::string> others = nodes.others();
    const auto count = static_cast<std::uint32_t>(others.size());
    const auto ask = [&](std::uint32_t i) {
      return nodes.template ask<function>(i < count ? others[i] : "", args...);
    };
    auto replies = co_await ask_each<ValueOf<function>>(nodes.world(), count + 1, ask);
    GODWIT_CO_TRY(auto all, std::move(replies.back()));
    for (std::uint32_t i = 0; i < count; ++i) add_node(all, others[i], replies[i]);
    co_return all;
  }
};

/// Like `EveryNode`, for a status, which is needed most when another node hangs.
struct PromptNodes : EveryNode {
  static constexpr Duration kTimeout = std::chrono::seconds(2);
};

/// The node of the query's store, or else all nodes.
struct NodesOfQuery {
  template <auto function>
  static Task<ReviewPage> run(const auto& nodes, const ReviewQuery& query) {
    if (!query.store.empty()) co_return co_await nodes.template ask<function>(query.store, query);
    GODWIT_CO_TRY(ReviewPage page, co_await EveryNode::run<function>(nodes, query));
    cut_to_page(page, query);
    co_return page;
  }
};

/// Resolves the review item "KIND/STORE/KEY" at its store. Any node can have archived a conflict or
/// a set-aside write, so the first such node resolves the item, and the others drop their copies.
struct NodesOfItem {
  template <auto function>
  static Task<void> run(const auto& nodes, const std::string& id, ReviewAction action) {
    if (!id.starts_with("conflict/") && !id.starts_with("set_aside/")) {
      const std::string rest = id.substr(id.find('/') + 1);
      co_return co_await nodes.template ask<function>(rest.substr(0, rest.find('/')), id, action);
    }
    Result<void> resolved = co_await nodes.template ask<function>("", id, action);
    if (!resolved && !replica::is_not_found(resolved)) co_return resolved;
    for (const auto others = nodes.others(); const std::string& store : others) {
      if (resolved) action = ReviewAction::drop;
      Result<void> there = co_await nodes.template ask<function>(store, id, action);
      if (!resolved && !replica::is_not_found(there)) resolved = std::move(there);
    }
    co_return resolved;
  }
};

/// A group with a primary pauses a target in the group state, so its node need not be reachable.
struct HereOrTarget {
  template <auto function>
  static Task<void> run(const auto& nodes, const std::string& target) {
    return nodes.template ask<function>(nodes.has_primary() ? "" : target, target);
  }
};

/// Ends both kinds of pause: the one in the group state, and the one at the target's own node.
struct HereAndTarget {
  template <auto function>
  static Task<void> run(const auto& nodes, const std::string& target) {
    const Result<void> here = co_await nodes.template ask<function>("", target);
    if (!here && !replica::is_not_found(here)) co_return here;
    const Result<void> there = co_await nodes.template ask<function>(target, target);
    co_return here ? here : there;
  }
};

}  // namespace godwit::node
