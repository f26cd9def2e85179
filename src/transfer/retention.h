#pragma once

#include <optional>

#include "godwit/backups.h"
#include "store/object.h"

// retention.cc also defines the functions of godwit/backups.h.
namespace godwit::transfer {

/// Describes an object as a backup. `written` is the time of the object's godwit version, if any.
/// `default_type` applies if the metadata names no type. The type is `unknown` if the metadata is
/// invalid, or claims a time more than a day after the store's.
[[nodiscard]] Backup backup_of(const ObjectInfo& info, std::optional<WallTime> written,
                               BackupType default_type);

/// Sorts backups newest first.
void sort_backups(std::vector<Backup>& backups);

}  // namespace godwit::transfer
