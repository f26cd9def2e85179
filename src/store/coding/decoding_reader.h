#pragma once

#include <memory>
#include <optional>
#include <string>

#include "store/coding/coding_spec.h"
#include "store/coding/decoding.h"
#include "store/coding/encoding_info.h"
#include "store/store.h"

namespace godwit::coding {

/// An object's plaintext attributes (`info`) and its stored attributes.
struct DecodedInfo {
  ObjectInfo info;
  std::string stored_etag;
  Bytes stored_size = 0;
  std::optional<EncodingInfo> encoding;  ///< nullopt if the object is not encoded
};

/// Reads objects from `inner`, decrypting and decompressing them where needed. `inner` and `keys`
/// must outlive this object; `keys` may be null. README.md lists the request costs.
class DecodingReader {
 public:
  DecodingReader(Store& inner, const KeyRing* keys, CodingSpec spec)
      : inner_(inner), keys_(keys), spec_(std::move(spec)) {}

  [[nodiscard]] Task<DecodedInfo> head(const Context& context, const std::string& key);
  [[nodiscard]] Task<GetResult> get(const Context& context, const std::string& key,
                                    const GetOptions& options);

 private:
  [[nodiscard]] Task<DecodedInfo> describe(const Context& context, ObjectInfo stored);
  [[nodiscard]] bool may_be_encoded(const ObjectInfo& stored) const;
  [[nodiscard]] Task<std::optional<EncodingInfo>> recognize(const Context& context,
                                                            DecodedInfo decoded);
  [[nodiscard]] Task<GetResult> get_whole(const Context& context, const std::string& key,
                                          const GetOptions& options);
  [[nodiscard]] Task<GetResult> get_range(const Context& context, const std::string& key,
                                          const GetOptions& options);
  [[nodiscard]] Task<GetResult> get_coded(const Context& context, const DecodedInfo& decoded,
                                          const ByteRange& range);
  [[nodiscard]] Task<std::unique_ptr<Body>> open(const Context& context, const DecodedInfo& decoded,
                                                 DecodingPlan plan);
  [[nodiscard]] Task<std::string> read_coded(const Context& context, const DecodedInfo& decoded,
                                             ByteRange coded);
  [[nodiscard]] Task<std::string> read_end(const Context& context, const DecodedInfo& decoded);
  [[nodiscard]] Task<FrameSummary> summary_of(const Context& context, const DecodedInfo& decoded);
  [[nodiscard]] Task<FrameIndex> index_of(const Context& context, const DecodedInfo& decoded);
  [[nodiscard]] Result<DecodingPlan> plan_for(const DecodedInfo& decoded) const;
  [[nodiscard]] Result<DecodingPlan> plan_for(const DecodedInfo& decoded, ByteRange coded) const;

  Store& inner_;
  const KeyRing* keys_;
  CodingSpec spec_;
};

/// Derives an ETag from the stored ETag, for objects whose plaintext ETag is unknown.
[[nodiscard]] std::string etag_from_stored(const std::string& stored_etag);

}  // namespace godwit::coding
