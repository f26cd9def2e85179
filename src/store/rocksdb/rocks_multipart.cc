#include "store/rocksdb/rocks_multipart.h"

#include <array>
#include <cstdio>
#include <utility>

#include "store/driver.h"
#include "store/receive.h"

namespace godwit::rocks {
namespace {

std::string new_id(World& world) {
  std::array<char, 17> id{};
  std::snprintf(id.data(), id.size(), "%016llx", static_cast<unsigned long long>(world.random()));
  return id.data();
}

}  // namespace

UploadId RocksMultipart::whole(const UploadId& upload) const {
  UploadId whole = upload;
  whole.key = root_ + upload.key;
  return whole;
}

template <class F>
auto RocksMultipart::run(const char* operation, const std::string& key, F work) const {
  auto job = [work = std::move(work)](const std::shared_ptr<Tables>& tables) {
    return work(tables->uploads);
  };
  return placed(calls_.run(std::move(job)), location_of(store_, operation, key));
}

Task<UploadId> RocksMultipart::create(const Context& context, const std::string& key,
                                      const PutOptions& options) {
  GODWIT_CO_CHECK(context.check());
  const std::string id = new_id(calls_.world());
  UploadRow row;
  row.key = root_ + key;
  row.started = calls_.world().wall_now();
  if (options.s3_etag) row.like_s3 = options.metadata;
  auto work = [id, row, key](Uploads& uploads) -> Result<void> {
    GODWIT_CHECK(check_key(key));
    return uploads.create(id, row);
  };
  GODWIT_CO_CHECK(co_await run("create upload", key, std::move(work)));
  UploadId upload;
  upload.key = key;
  upload.id = id;
  co_return upload;
}

Task<PartInfo> RocksMultipart::put_part(const Context& context, const UploadId& upload,
                                        PartPosition place, Upload part) {
  GODWIT_CO_CHECK(context.check());
  co_return co_await placed(receive_part(context, whole(upload), place, part),
                            location_of(store_, "put part", upload.key));
}

Task<PartInfo> RocksMultipart::receive_part(const Context& context, const UploadId& upload,
                                            PartPosition place, Upload part) {
  auto find = [upload](const std::shared_ptr<Tables>& tables) {
    return tables->uploads.find(upload);
  };
  GODWIT_CO_TRY(const UploadRow row, co_await calls_.run(std::move(find)));
  HashedUpload hashed(part, row.like_s3.has_value());
  GODWIT_CO_TRY(StagedUpload staged, co_await calls_.receive(context, hashed.upload()));
  Description description = calls_.description();
  description.token = hashed.md5_or(description.token);
  auto commit = [upload, place, staged = std::move(staged),
                 description](const std::shared_ptr<Tables>& tables) mutable {
    auto part_info = tables->uploads.commit(upload, place.number, staged, description);
    if (!part_info) tables->bodies.discard(staged);
    return part_info;
  };
  co_return co_await calls_.run(std::move(commit));
}

Task<PartInfo> RocksMultipart::copy_part(const Context& context, const UploadId& upload,
                                         PartPosition place, const CopySource& source) {
  co_return co_await put_copied_part(context, *this, upload, place, source);
}

Task<std::vector<PartInfo>> RocksMultipart::parts(const Context& context, const UploadId& upload) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload = whole(upload)](Uploads& uploads) { return uploads.parts(upload); };
  co_return co_await run("list parts", upload.key, std::move(work));
}

Task<PutResult> RocksMultipart::complete(const Context& context, const UploadId& upload,
                                         std::span<const PartInfo> parts,
                                         const PutOptions& options) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload = whole(upload), wanted = std::vector(parts.begin(), parts.end()), options,
               description = calls_.description()](Uploads& uploads) {
    return uploads.complete(upload, wanted, options, description);
  };
  co_return co_await run("complete upload", upload.key, std::move(work));
}

Task<void> RocksMultipart::abort(const Context& context, const UploadId& upload) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload = whole(upload)](Uploads& uploads) { return uploads.remove(upload); };
  co_return co_await run("abort upload", upload.key, std::move(work));
}

Task<std::vector<UploadId>> RocksMultipart::list(const Context& context,
                                                 const std::string& prefix) {
  GODWIT_CO_CHECK(context.check());
  auto work = [prefix = root_ + prefix,
               root = root_.size()](Uploads& uploads) -> Result<std::vector<UploadId>> {
    GODWIT_TRY(std::vector<UploadId> open, uploads.list(prefix));
    for (UploadId& upload : open) upload.key.erase(0, root);
    return open;
  };
  co_return co_await run("list uploads", prefix, std::move(work));
}

}  // namespace godwit::rocks
