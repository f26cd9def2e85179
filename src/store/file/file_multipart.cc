#include "store/file/file_multipart.h"

#include <utility>

#include "store/driver.h"
#include "store/file/file_key.h"
#include "store/file/file_receive.h"
#include "store/receive.h"
#include "store/traffic.h"

namespace godwit::file {
namespace {

/// Timeout of an abort, which must also work after the caller's context has ended.
constexpr Duration kAbortTimeout = std::chrono::seconds(10);

}  // namespace

template <class F>
auto FileMultipart::run(const Context& context, BlockingCall call, const char* operation,
                        const std::string& key, F work) {
  auto job = [uploads = uploads_, work = std::move(work)] { return work(*uploads); };
  return located(threads_.run(context, std::move(call), std::move(job)),
                 location_of(store_, operation, key));
}

Task<UploadId> FileMultipart::create(const Context& context, const std::string& key,
                                     const PutOptions& options) {
  GODWIT_CO_CHECK(context.check());
  auto work = [key, options, random = world_.random()](Uploads& uploads) -> Result<UploadId> {
    GODWIT_CHECK(check_key(key));
    return uploads.create(key, options, random);
  };
  const BlockingCall call{.traffic = Traffic::writes};
  co_return co_await run(context, call, "create upload", key, std::move(work));
}

Task<PartInfo> FileMultipart::put_part(const Context& context, const UploadId& upload,
                                       PartPosition position, Upload part) {
  GODWIT_CO_CHECK(context.check());
  co_return co_await located(receive_part(context, upload, position, part),
                             location_of(store_, "put part", upload.key));
}

Task<PartInfo> FileMultipart::receive_part(const Context& context, const UploadId& upload,
                                           PartPosition position, Upload part) {
  auto begin = [uploads = uploads_, upload, position, size = part.size] {
    return uploads->begin_part(upload, position, size);
  };
  const BlockingCall call = change_of_upload(upload, part.size);
  GODWIT_CO_TRY(Uploads::OpenPart open, co_await threads_.run(context, call, std::move(begin)));
  HashedUpload hashed(context.world(), part, open.wants_md5);
  const Destination to{open.file, open.where.offset, uploads_->reserve(), open.use};
  GODWIT_CO_CHECK(co_await receive_into(context, threads_, call, to, hashed.upload()));
  open.where.md5 = co_await hashed.md5_or("");
  auto end = [uploads = uploads_, upload, open = std::move(open)] {
    return uploads->end_part(upload, open);
  };
  co_return co_await threads_.run(context, call, std::move(end));
}

Task<PartInfo> FileMultipart::copy_part(const Context& context, const UploadId& upload,
                                        PartPosition position, const CopySource& source) {
  co_return co_await put_copied_part(context, *this, upload, position, source);
}

Task<std::vector<PartInfo>> FileMultipart::parts(const Context& context, const UploadId& upload) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload](Uploads& uploads) { return uploads.parts(upload); };
  co_return co_await run(context, {}, "list parts", upload.key, std::move(work));
}

Task<PutResult> FileMultipart::complete(const Context& context, const UploadId& upload,
                                        std::span<const PartInfo> parts,
                                        const PutOptions& options) {
  GODWIT_CO_CHECK(context.check());
  auto work = [upload, wanted = std::vector(parts.begin(), parts.end()),
               options](Uploads& uploads) { return uploads.complete(upload, wanted, options); };
  BlockingCall call = change_of_upload(upload);
  call.names.push_back(upload.key);
  for (const PartInfo& part : parts) call.size += part.size;
  co_return co_await run(context, std::move(call), "complete upload", upload.key, std::move(work));
}

Task<void> FileMultipart::abort(const Context&, const UploadId& upload) {
  auto work = [id = upload.id](Uploads& uploads) { return uploads.remove(id); };
  const Context bounded = Context(world_).with_timeout(kAbortTimeout);
  co_return co_await run(bounded, change_of_upload(upload), "abort upload", upload.key,
                         std::move(work));
}

Task<std::vector<UploadId>> FileMultipart::list(const Context& context, const std::string& prefix) {
  GODWIT_CO_CHECK(context.check());
  auto work = [prefix](Uploads& uploads) { return uploads.list(prefix); };
  co_return co_await run(context, {}, "list uploads", prefix, std::move(work));
}

}  // namespace godwit::file
