#pragma once

#include "replica/log/log.pb.h"
#include "store/store.h"

namespace godwit::log {

/// The rest of a group, from the view of one replica. Thread safety: engine executor only.
class OtherStores {
 public:
  virtual ~OtherStores() = default;

  /// Returns true if a complete store is open whose log names another primary than this store.
  /// Errors: the catalogs'.
  [[nodiscard]] virtual Task<bool> can_refill(const Context& context) = 0;
  /// Returns true if this store follows a primary, and has applied the entries that were committed
  /// when that began.
  [[nodiscard]] virtual bool has_caught_up() const = 0;
  /// Opens a body at any other store, and verifies it with the checksums in `body`.
  /// Errors: not_found if no store has the body; the error of a possible holder.
  [[nodiscard]] virtual Task<GetResult> open(const Context& context, const format::Body& body,
                                             const std::optional<ByteRange>& range) = 0;
  /// Has the primary append the review item `item`, unless the item exists.
  /// Errors: those of Sequencer::submit.
  [[nodiscard]] virtual Task<void> add_review_item(const Context& context,
                                                   const format::Row& item) = 0;
};

}  // namespace godwit::log
