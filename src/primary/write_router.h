#pragma once

#include <string>

#include "primary/primary_locator.h"
#include "primary/takeover.h"

namespace godwit::primary {

/// Sends each write to the primary. `attempt` is the only place that forwards a write to another
/// node, and `commit` the only place that executes one. Thread safety: engine executor only.
class WriteRouter {
 public:
  /// All arguments must outlive this object.
  WriteRouter(const LocalNode& node, PrimaryLocator& locator, Takeover& takeover,
              PrimaryMonitor& monitor)
      : node_(node), role_(node.role), locator_(locator), takeover_(takeover), monitor_(monitor) {}

  /// Writes to the primary. If the primary fails during the call, retries at the next primary.
  [[nodiscard]] Task<Receipt> write(const Context& context, group::ClientWrite& write);
  /// See GroupInterface::uploads.
  [[nodiscard]] Task<group::UploadStore> uploads(const Context& context, const std::string& store);

 private:
  [[nodiscard]] Task<Receipt> attempt(const Context& context, PrimaryLocation primary,
                                      group::ClientWrite& write);
  [[nodiscard]] Task<Receipt> commit(const Context& context, Member& primary,
                                     group::ClientWrite& write);

  const LocalNode& node_;
  PrimaryRole& role_;
  PrimaryLocator& locator_;
  Takeover& takeover_;
  PrimaryMonitor& monitor_;
};

}  // namespace godwit::primary
