#pragma once

#include <algorithm>
#include <utility>

#include "store/layers/forwarding.h"

namespace godwit::test {

/// The rules that some S3 services apply to multipart uploads and copies.
struct PartRules {
  bool needs_equal_parts = false;       ///< Cloudflare R2: only the last part may be smaller
  std::uint32_t max_number = 10'000;    ///< Scaleway: 1,000
  bool refuses_copies = false;          ///< Google Cloud Storage has no UploadPartCopy
  bool has_opaque_part_copies = false;  ///< SeaweedFS: the ETag of a copied part is not its MD5
};

/// Applies PartRules without declaring them in the capabilities.
class StrictParts final : public ForwardingStore {
 public:
  StrictParts(std::unique_ptr<Store> inner, const PartRules& rules)
      : ForwardingStore(std::move(inner)), rules_(rules) {}

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    if (rules_.refuses_copies) co_return fail(Code::unsupported, "NotImplemented");
    co_return co_await inner().copy(context, key, source, options);
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    if (position.number > rules_.max_number) co_return refusal();
    co_return co_await inner().multipart()->put_part(context, upload, position, part);
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    if (rules_.refuses_copies) co_return fail(Code::unsupported, "NotImplemented");
    if (position.number > rules_.max_number) co_return refusal();
    auto part = co_await inner().multipart()->copy_part(context, upload, position, source);
    if (part && rules_.has_opaque_part_copies) part->etag += "-2";
    co_return part;
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    const auto is_uneven = [&](const PartInfo& part) {
      return &part == &parts.back() ? part.size > parts[0].size : part.size != parts[0].size;
    };
    if (rules_.needs_equal_parts && std::ranges::any_of(parts, is_uneven)) co_return refusal();
    co_return co_await inner().multipart()->complete(context, upload, parts, options);
  }

 private:
  static std::unexpected<Error> refusal() { return fail(Code::invalid_argument, "InvalidPart"); }

  const PartRules& rules_;
};

}  // namespace godwit::test
