#pragma once

#include <map>

#include "primary/routing/read_router.h"

namespace godwit::primary {

/// Sends whole requests to the primary's node, and passes those of other nodes to the front end.
///
/// The writes of a request are fenced like a single write (write_forwarder.h): each starts in the
/// epoch and before the deadline of the request's WritePermit. A request can take any time, so the
/// sender renews the permit while it awaits the response. For example, in a switchover:
///
///   t=0  This node forwards a part. Its writes may start in epoch 1 until t=5.
///   t=1  This node renews the permit until t=6. The primary stores the part's data.
///   t=2  Epoch 2 begins. The write of the part's record waits for a permit of that epoch.
///   t=2  The former primary's node responds to a heartbeat, so this node grants the permit. The
///        record goes to the new primary. A silent node would get no permit, and the part fails.
///
/// If the request has come through a proxy, the new permit never outlasts the proxy's.
///
/// Thread safety: engine executor only.
class RequestForwarder final : public group::RequestChannel {
 public:
  /// All arguments must outlive this object.
  RequestForwarder(const LocalNode& node, PrimaryLease& lease, const ReadRouter& reads)
      : node_(node), role_(node.role), lease_(lease), reads_(reads) {}

  [[nodiscard]] bool should_forward(group::RequestKind kind) const override;
  [[nodiscard]] bool has_local_store(group::RequestKind kind) const override {
    return reads_.has_local_store(kind);
  }
  [[nodiscard]] Task<void> forward(const Context& context,
                                   const group::WholeRequest& request) override;
  void set_handler(Handler handler) override { handler_ = std::move(handler); }

  /// Executes a request of another node, and never forwards the request. Returns without a response
  /// unless this process is the primary of the sender's epoch and the handler accepts the request.
  [[nodiscard]] asio::awaitable<void> execute(http::Exchange& link, RequestEnvelope envelope);
  /// Extends the permit of a request in progress.
  void renew(const RequestEnvelope& envelope);

 private:
  struct Sent;

  [[nodiscard]] Duration permit_period() const;
  [[nodiscard]] RequestEnvelope grant(const Context& context, Sent& sent) const;
  [[nodiscard]] Task<void> forward_read(const Context& context, Sent& sent,
                                        const group::WholeRequest& request);
  [[nodiscard]] Task<void> forward_write(const Context& context, Sent& sent,
                                         const group::WholeRequest& request);
  [[nodiscard]] asio::awaitable<void> keep_permitted(Context context, Sent& sent);

  const LocalNode& node_;
  PrimaryRole& role_;
  PrimaryLease& lease_;
  const ReadRouter& reads_;
  Handler handler_;
  std::map<std::uint64_t, std::shared_ptr<WritePermit>> permits_;  ///< of the received requests
};

/// Waits until the permit of `context` covers the current epoch. REQUIRES: there is a permit.
/// Errors: unavailable if the permit has expired for good; those of `context`.
[[nodiscard]] Task<void> until_permitted(const Context& context, PrimaryRole& role);

}  // namespace godwit::primary
