#include "store/rocksdb/rocks_multipart.h"

#include <fmt/format.h>

#include <utility>

#include "store/driver.h"
#include "store/receive.h"
#include "store/traffic.h"

namespace godwit::rocks {

UploadId RocksMultipart::with_root(const UploadId& upload) const {
  UploadId whole = upload;
  whole.key = root_ + upload.key;
  return whole;
}

template <class F>
auto RocksMultipart::run(const Context& context, BlockingCall call, const char* operation,
                         const std::string& key, F work) const {
  auto job = [work = std::move(work)](const std::shared_ptr<Tables>& tables) {
    return work(tables->uploads);
  };
  return located(access_.run(context, std::move(call), std::move(job)),
                 location_of(store_, operation, key));
}

Task<UploadId> RocksMultipart::create(const Context& context, const std::string& key,
                                      const PutOptions& options) {
  GODWIT_CO_CHECK(context.check());
  const std::string id = fmt::format("{:016x}", access_.world().random());
  UploadRow row{.key = root_ + key, .started = access_.world().wall_now()};
  if (options.s3_etag) row.like_s3 = options.metadata;
  auto work = [id, row, key](Uploads& uploads) -> Result<void> {
    GODWIT_CHECK(check_key(key));
    return uploads.create(id, row);
  };
  const BlockingCall call{.traffic = Traffic::writes};
  GODWIT_CO_CHECK(co_await run(context, call, "create upload", key, std::move(work)));
  co_return UploadId{.key = key, .id = id};
}

Task<PartInfo> RocksMultipart::put_part(const Context& context, const UploadId& upload,
                                        PartPosition position, Upload part) {
  GODWIT_CO_CHECK(context.check());
  co_return co_await located(receive_part(context, with_root(upload), position, part),
                             location_of(store_, "put part", upload.key));
}

Task<PartInfo> RocksMultipart::receive_part(const Context& context, const UploadId& upload,
                                            PartPosition position, Upload part) {
  auto find = [upload](const std::shared_ptr<Tables>& tables) {
    return tables->uploads.find(upload);
  };
  GODWIT_CO_TRY(const UploadRow row, co_await access_.run(context, {}, std::move(find)));
  HashedUpload hashed(context.world(), part, row.like_s3.has_value());
  const SpaceUse use = position.offset == PartPosition::kAnyOffset
                           ? SpaceUse::parts
                           : space_use_of(upload.key.substr(root_.size()));
  GODWIT_CO_TRY(auto body, co_await access_.receive(context, hashed.upload(), use));
  HeaderDefaults defaults = access_.defaults();
  defaults.token = co_await hashed.md5_or(defaults.token);
  auto commit = [upload, position, body = std::move(body), use,
                 defaults](const std::shared_ptr<Tables>& tables) -> Result<PartInfo> {
    GODWIT_CHECK(tables->reserve->take(use, body->pending.last.size()));
    PendingBody pending = body->claim();
    auto part_info = tables->uploads.commit(upload, position.number, pending, defaults);
    if (!part_info) tables->bodies.discard(pending);
    return part_info;
  };
  Result<PartInfo> stored =
      co_await access_.run(context, change_of_upload(upload), std::move(commit));
  if (stored) co_return stored;
  co_return fail(co_await access_.reclaim_if_full(std::move(stored).error()));
}

Task<PartInfo> RocksMultipart::copy_part(const Context& context, const UploadId& upload,
                                         PartPosition position, const CopySource& source) {
  co_return co_await put_copied_part(context, *this, upload, position, source);
}

Task<std::vector<PartInfo>> RocksMultipart::parts(const Context& context, const UploadId& upload) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload = with_root(upload)](Uploads& uploads) { return uploads.parts(upload); };
  co_return co_await run(context, {}, "list parts", upload.key, std::move(work));
}

Task<PutResult> RocksMultipart::complete(const Context& context, const UploadId& upload,
                                         std::span<const PartInfo> parts,
                                         const PutOptions& options) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload = with_root(upload), wanted = std::vector(parts.begin(), parts.end()),
               options, defaults = access_.defaults()](Uploads& uploads) {
    return uploads.complete(upload, wanted, options, defaults);
  };
  BlockingCall call = change_of_upload(upload);
  call.names.push_back(upload.key);
  co_return co_await run(context, std::move(call), "complete upload", upload.key, std::move(work));
}

Task<void> RocksMultipart::abort(const Context& context, const UploadId& upload) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload = with_root(upload)](Uploads& uploads) { return uploads.remove(upload); };
  co_return co_await run(context, change_of_upload(upload), "abort upload", upload.key,
                         std::move(work));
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
  co_return co_await run(context, {}, "list uploads", prefix, std::move(work));
}

}  // namespace godwit::rocks
