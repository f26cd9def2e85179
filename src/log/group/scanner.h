#pragma once

#include "log/local/replica.h"
#include "replica/state/external_changes.h"

namespace godwit::log {

/// Finds the changes of other programs, and has the installer inspect those names.
/// Thread safety: engine executor only; calls may run concurrently.
class Scanner {
 public:
  /// The names that the last complete scan could not import.
  struct Omissions {
    std::uint64_t left_out = 0;
    std::uint64_t unreadable = 0;
  };

  /// All arguments must outlive this object.
  Scanner(Replica& replica, replica::ExternalChanges& pace)
      : store_(replica.store()), replica_(replica), pace_(pace) {}

  /// Compares the store's listing with the catalog. Costs a HEAD of each object that differs.
  [[nodiscard]] asio::awaitable<ScanReport> scan(const Context& context);
  /// See ReplicatedStore::import_change.
  [[nodiscard]] Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                                   const ChangeHint& hint);

  [[nodiscard]] const Omissions& omissions() const { return omissions_; }

 private:
  [[nodiscard]] Task<void> compare(const Context& context, ScanReport& report);
  [[nodiscard]] Task<void> inspect(const Context& context, const std::vector<std::string>& keys,
                                   ScanReport& report);
  [[nodiscard]] bool has_settled(World& world, const std::string& key, WallTime modified);

  Store& store_;
  Replica& replica_;
  replica::ExternalChanges& pace_;
  Omissions omissions_;
};

}  // namespace godwit::log
