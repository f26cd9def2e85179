#include "store/rocksdb/uploads.h"

#include <functional>
#include <ranges>
#include <utility>

#include "base/bytes.h"
#include "store/errors.h"

namespace godwit::rocks {
namespace {

/// Calls `take` for each row whose key starts with `prefix`. Stops at the first error.
template <class F>
Result<void> each_row(kv::Database& database, const std::string& prefix, F take) {
  kv::Range range{
      .first = prefix, .end = prefix_upper_bound(prefix), .max_rows = Bodies::kRowsPerBatch};
  for (;;) {
    GODWIT_TRY(const std::vector<kv::Row> rows, database.scan(range));
    if (rows.empty()) return {};
    for (const kv::Row& row : rows) GODWIT_CHECK(take(row));
    range.first = rows.back().key + '\0';
  }
}

}  // namespace

std::mutex& Uploads::lock_of(const std::string& id) {
  return locks_[std::hash<std::string>()(id) % kStripes];
}

Result<void> Uploads::create(const std::string& id, const UploadRow& upload) {
  kv::Batch batch;
  batch.put(upload_row(id), encode(upload));
  return database_.write(batch, kv::Durability::later);
}

Result<UploadRow> Uploads::find(const UploadId& upload) const {
  GODWIT_TRY(const auto row, database_.get(upload_row(upload.id)));
  if (!row) return no_such_upload();
  GODWIT_TRY(UploadRow found, decode_upload(*row));
  if (found.key != upload.key) return no_such_upload();
  return found;
}

// Stores a part without fsync. A part lost in a power loss also vanishes from the part list, so the
// caller sends the part again. `complete` makes all parts durable.
Result<PartInfo> Uploads::commit(const UploadId& upload, std::uint32_t number, PendingBody& pending,
                                 const HeaderDefaults& defaults) {
  const std::lock_guard lock(lock_of(upload.id));
  GODWIT_CHECK(find(upload));
  const std::string row = part_row(upload.id, number);
  GODWIT_TRY(const auto before, database_.get(row));
  Header old;
  if (before) {
    GODWIT_TRY(old, decode_header(*before));
  }
  Header part = Objects::header_of({}, defaults);
  kv::Batch batch;
  GODWIT_CHECK(bodies_.finish(batch, pending));
  part.size = pending.extent.size;
  part.extents.push_back(pending.extent);
  batch.put(row, encode(part));
  Bodies::disown(batch, old.extents);
  GODWIT_CHECK(database_.write(batch, kv::Durability::later));
  bodies_.retire(old.extents);
  return PartInfo{number, part.size, part.etag};
}

Result<Uploads::PartHeaders> Uploads::read_parts(const std::string& id) const {
  PartHeaders parts;
  const auto take = [&parts](const kv::Row& row) -> Result<void> {
    GODWIT_TRY(parts[number_of_part(row.key)], decode_header(row.value));
    return {};
  };
  GODWIT_CHECK(each_row(database_, part_rows(id), take));
  return parts;
}

Result<std::vector<PartInfo>> Uploads::parts(const UploadId& upload) const {
  GODWIT_CHECK(find(upload));
  GODWIT_TRY(const PartHeaders parts, read_parts(upload.id));
  std::vector<PartInfo> arrived;
  for (const auto& [number, part] : parts) arrived.push_back({number, part.size, part.etag});
  return arrived;
}

Objects::PendingChanges Uploads::removal_of(const std::string& id, const PartHeaders& unowned) {
  Objects::PendingChanges changes;
  changes.batch.erase(upload_row(id));
  changes.batch.erase_range(part_rows(id), prefix_upper_bound(part_rows(id)));
  for (const Header& part : std::views::values(unowned)) {
    Bodies::disown(changes.batch, part.extents);
    changes.retired.insert(changes.retired.end(), part.extents.begin(), part.extents.end());
  }
  return changes;
}

Result<PutResult> Uploads::complete(const UploadId& upload, std::span<const PartInfo> wanted,
                                    const PutOptions& options, const HeaderDefaults& defaults) {
  const std::lock_guard lock(lock_of(upload.id));
  GODWIT_TRY(const UploadRow row, find(upload));
  GODWIT_CHECK(check_parts(wanted));
  GODWIT_TRY(PartHeaders parts, read_parts(upload.id));
  Header header = Objects::header_of(
      row.like_s3 ? completed_like_s3(options, *row.like_s3, wanted) : options, defaults);
  for (const PartInfo& part : wanted) {
    const auto found = parts.find(part.number);
    if (found == parts.end() || found->second.etag != part.etag) return part_mismatch(part.number);
    header.size += found->second.size;
    for (const Extent& extent : found->second.extents) {
      if (extent.size > 0) header.extents.push_back(extent);
    }
    parts.erase(found);
  }
  return objects_.replace(upload.key, header, options, removal_of(upload.id, parts));
}

Result<void> Uploads::remove(const UploadId& upload) {
  const std::lock_guard lock(lock_of(upload.id));
  const Result<UploadRow> existing = find(upload);
  if (!existing && existing.error().code() == Code::not_found) return {};
  GODWIT_CHECK(existing);
  GODWIT_TRY(const PartHeaders parts, read_parts(upload.id));
  const Objects::PendingChanges changes = removal_of(upload.id, parts);
  GODWIT_CHECK(database_.write(changes.batch, kv::Durability::later));
  bodies_.retire(changes.retired);
  return {};
}

Result<std::vector<UploadId>> Uploads::list(const std::string& prefix) const {
  std::vector<UploadId> open;
  const auto take = [&](const kv::Row& row) -> Result<void> {
    GODWIT_TRY(UploadRow upload, decode_upload(row.value));
    if (!upload.key.starts_with(prefix)) return {};
    open.push_back({std::move(upload.key), row.key.substr(1), upload.started});
    return {};
  };
  GODWIT_CHECK(each_row(database_, kUploads, take));
  return open;
}

}  // namespace godwit::rocks
