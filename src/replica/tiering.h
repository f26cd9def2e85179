#pragma once

#include "replica/checkpointer.h"
#include "replica/installer.h"

// Moves the cold bodies of one store to the classes that its Tiers name (decision 89).
//
// Every body is first written in the store's default class, so no write and no install depends on
// a class. A sweep then reads the catalog, and sends requests only for the bodies that are due.
namespace godwit::log {

/// Thread safety: engine executor only.
class Tiering {
 public:
  /// The parts of the replica. All outlive this object.
  struct Parts {
    Store& store;
    Catalog& catalog;
    Installer& installer;
    Checkpointer& checkpointer;
    FailureLog& failures;
  };

  explicit Tiering(Parts parts) : parts_(parts) {}

  /// Sweeps the store every six hours, or four times per `cold_after`, until `context` is
  /// cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);

 private:
  [[nodiscard]] Task<void> sweep(const Context& context);
  [[nodiscard]] Task<void> move_if_due(const Context& context, const format::Row& row);

  const Parts parts_;
  RowKey cursor_;               ///< the last row that the unfinished sweep has visited
  std::uint64_t examined_ = 0;  ///< bodies whose locations may have changed
};

}  // namespace godwit::log
