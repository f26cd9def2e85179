#pragma once

#include "primary/nodes/node_set.h"
#include "primary/serving/listings.h"
#include "primary/serving/primary_group.h"

namespace godwit::log {

/// Takes each client's call to the primary, whichever node has it, and repeats a call without an
/// effect after a move. Only LocalReads lets a read stay at a target. Thread safety: engine
/// executor only; calls may run concurrently.
class NodeGroup final : public group::GroupInterface, public group::RequestChannel {
 public:
  /// `own` is built on `stores`, and must outlive this object.
  NodeGroup(PrimaryGroup& own, NodeSet& stores) : own_(own), stores_(stores) {}

  Task<Receipt> apply(const Context& context, const std::string& key, replica::Operation operation,
                      const WriteParams& options) override;
  Task<group::ReadResult> get(const Context& context, const std::string& key,
                              const ReadOptions& options) override;
  Task<Head> head(const Context& context, const std::string& key,
                  const ReadOptions& options) override;
  std::unique_ptr<Listing> list(const ListOptions& range, const ReadOptions& options) override;
  Task<group::RecordChanges> record_changes(const Context& context,
                                            const group::RecordQuery& query) override;
  group::LocalView& local_view() override { return own_.local_view(); }
  group::RequestChannel* requests() override { return this; }
  group::Outbox* outbox() override { return own_.outbox(); }
  GroupStatus status() const override { return own_.status(); }
  ReplicationMetrics metrics() const override { return own_.metrics(); }
  Events& events() override { return own_.events(); }
  asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) override {
    return own_.probe(context);
  }
  Task<void> close() override { return own_.close(); }

  bool should_forward(group::RequestKind kind) const override;
  bool has_local_store(group::RequestKind kind) const override;
  Task<void> forward(const Context& context, const group::WholeRequest& request) override;
  void set_handler(Handler handler) override { handler_ = std::move(handler); }
  [[nodiscard]] const Handler& handler() const { return handler_; }

  [[nodiscard]] PrimaryGroup& own() const { return own_; }
  /// Returns the first page of a listing at this node. Errors: those of a listing.
  [[nodiscard]] Task<ListPage> list_here(const Context& context, const ListCall& call,
                                         Freshness freshness = Freshness::latest);

 private:
  class Pages;

  template <class T>
  [[nodiscard]] Task<T> route(const Context& context, std::function<Task<T>()> here,
                              std::function<RemoteNode::Answer<T>(RemoteNode&)> there,
                              std::function<bool(const Error&)> may_repeat = {});
  template <class T>
  [[nodiscard]] asio::awaitable<std::optional<Result<T>>> read_locally(
      const Context& context, const std::string& key, const ReadOptions& options,
      std::function<Task<T>(const Context&, const ReadOptions&)> read);
  [[nodiscard]] bool prefers_own_store(const ReadOptions& options) const;
  [[nodiscard]] RemoteNode* node_named_by(const ReadOptions& options) const;

  PrimaryGroup& own_;
  NodeSet& stores_;
  Handler handler_;
};

}  // namespace godwit::log
