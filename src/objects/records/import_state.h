#pragma once

#include <optional>
#include <string>
#include <vector>

#include "objects/records/record_folder.h"

/// The fields of a bucket's record that describe its import from an adopted S3 service
/// (gateway/adoption/bucket_importer.h). All functions are pure.
namespace godwit::objects {

[[nodiscard]] bool has_import(const Fields& fields);
/// Returns true if godwit has neither created the bucket nor imported its settings.
[[nodiscard]] bool lacks_import(const Fields& fields);
/// Returns true if the bucket lacks its import, or if an operator has requested another one.
[[nodiscard]] bool wants_import(const Fields& fields);
/// Requests another import of an imported bucket. `request_id` tells such requests apart.
void request_import(Fields& fields, const std::string& request_id);
/// Records that the import of the versions from `store` begins at `now`, unless it has begun
/// before. Every node then rejects the bucket's requests until the import has finished.
void begin_version_import(Fields& fields, const std::string& store, WallTime now);
/// Returns the store from which the versions are being imported, or nullopt if the import has not
/// begun or has finished.
[[nodiscard]] std::optional<std::string> unfinished_import_source(const Fields& fields);
/// Returns the time that `begin_version_import` has recorded, if any.
[[nodiscard]] std::optional<WallTime> version_import_start(const Fields& fields);
/// Records the result of an import that began with the fields `before`.
void finish_import(Fields& fields, const Fields& before,
                   const std::vector<std::string>& not_imported);

/// Returns one line for everything that the last import has not carried over.
[[nodiscard]] std::vector<std::string> not_imported_of(const Fields& fields);
/// Returns true if there are such lines, and no operator has accepted them.
[[nodiscard]] bool has_unaccepted_losses(const Fields& fields);
void accept_losses(Fields& fields);

}  // namespace godwit::objects
