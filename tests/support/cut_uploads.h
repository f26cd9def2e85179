#pragma once

#include <string>

#include "store/layers/forwarding.h"

namespace godwit::test {

/// Wraps a store and, at a chosen part of a multipart upload, fails the PUT or aborts the upload.
class CutUploads final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    ++created;
    co_return co_await ForwardingStore::create(context, key, options);
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition place,
                          Upload part) override {
    ++sent;
    if (sent == ended_at) co_return fail(Code::cancelled, "the run is ended");
    if (sent == freed_at) GODWIT_CO_CHECK(co_await ForwardingStore::abort(context, upload));
    co_return co_await ForwardingStore::put_part(context, upload, place, part);
  }
  std::size_t created = 0;
  std::size_t sent = 0;
  std::size_t ended_at = 0;
  std::size_t freed_at = 0;
};

}  // namespace godwit::test
