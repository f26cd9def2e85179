#pragma once

#include "replica/copy/merge_inputs.h"
#include "replica/read/checked_listing.h"
#include "replica/read/reader.h"
#include "replica/trust/differences.h"
#include "world/window.h"

namespace godwit::replica {

/// Compares the store's listing with the catalog, and reconciles the keys that differ.
/// Cost: one LIST per page, and a HEAD of each object that differs.
class Scanner {
 public:
  Scanner(ReplicaCore& core, StoreTrust& trust, MergeInputs& merge_inputs, Importer& importer,
          Installer& installer, Reconciler& reconciler, Reader& reader)
      : core_(core),
        trust_(trust),
        merge_inputs_(merge_inputs),
        importer_(importer),
        installer_(installer),
        reconciler_(reconciler),
        reader_(reader) {}

  /// Reads `omissions` from the catalog. Errors: those of the catalog; corrupted.
  [[nodiscard]] Task<void> load();
  /// Returns the names that the last complete scan could not replicate.
  [[nodiscard]] const Omissions& omissions() const { return omissions_; }

  /// Scans the entire store, and imports or repairs external writes and deletes.
  [[nodiscard]] Task<ScanReport> scan(const Context& context, ComparedBy by = ComparedBy::scan,
                                      const ScanWatch* watch = nullptr);
  /// Like `scan`, but also runs on a store that may have been emptied or restored from a backup.
  [[nodiscard]] Task<Comparison> compare(const Context& context, Remedy remedy);
  /// Makes store and catalog agree on about 1000 keys that start with `prefix` and follow `after`.
  /// Returns the last key examined, or an empty string at the end.
  [[nodiscard]] Task<std::string> reconcile_some(const Context& context, const std::string& prefix,
                                                 const std::string& after);

  /// Returns true if this process has scanned the system records under the catalog's current ID.
  [[nodiscard]] bool has_scanned_system_records() const {
    return records_scanned_by_ == core_.catalog.self().id;
  }
  /// Lists the replica for a client (checked_listing.h). Each page comes from the catalog if that
  /// is complete, and otherwise from the store. Errors of a page: also unavailable if both are
  /// incomplete.
  [[nodiscard]] std::unique_ptr<Listing> list(const ListOptions& range);

 private:
  struct Scan;
  class ClientListing;

  [[nodiscard]] Task<void> save(Omissions found);
  [[nodiscard]] Task<void> scan_store(const Context& context, Scan& scan);
  [[nodiscard]] Task<void> scan_system_records(const Context& context, Scan& scan);
  [[nodiscard]] Task<void> scan_prefix(const Context& context, const std::string& prefix,
                                       Scan& scan);
  [[nodiscard]] Task<void> scan_batch(const Context& context, const std::vector<Mismatch>& batch,
                                      Scan& scan);
  [[nodiscard]] Task<void> scan_and_count(const Context& context, const std::string& key,
                                          Scan& scan);
  [[nodiscard]] Task<ExternalChange> scan_key(const Context& context, const std::string& key,
                                              Scan& scan);

  ReplicaCore& core_;
  StoreTrust& trust_;
  MergeInputs& merge_inputs_;
  Importer& importer_;
  const Installer& installer_;
  Reconciler& reconciler_;
  Reader& reader_;
  Window window_{core_.world};  ///< shared by all scans of the store
  catalog::ReplicaId records_scanned_by_ = 0;
  Omissions omissions_;
};

}  // namespace godwit::replica
