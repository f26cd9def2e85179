#pragma once

#include <optional>
#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::transfer {

/// A body that lies in a store already, as the parts of an upload with PutOptions::s3_etag.
struct Uploaded {
  std::string store;  ///< its name in the group
  UploadId upload;
  std::vector<PartInfo> parts;

  [[nodiscard]] Bytes size() const;
};

/// A body that comes in, of a length that may not be known yet.
struct Incoming {
  Body* body = nullptr;
  std::optional<Bytes> size;  ///< that it must have; absent: as far as it reaches
  /// It goes to the store in one put where that takes its size, and gets its MD5 as its ETag.
  bool s3_etag = false;
  /// Its ETag, where that is known before. If that is an MD5, a body that has another one fails at
  /// its end.
  std::string etag = {};
  /// False where memory is short: then one put streams it, and no other store can take it after
  /// that.
  bool may_be_held = true;
  const Uploaded* uploaded = nullptr;  ///< in place of `body`
};

/// A body of which the beginning has been read: all of it where it is small.
struct BegunBody {
  Incoming rest;
  std::string begun;
  bool is_whole = false;
};

/// What was read of a body, and then the rest of it.
class ChainedBody final : public Body {
 public:
  explicit ChainedBody(BegunBody& body) : begun_(as_bytes(body.begun)), rest_(*body.rest.body) {}
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t first, co_await begun_.read(into));
    if (first > 0) co_return first;
    co_return co_await rest_.read(into);
  }

 private:
  ViewBody begun_;
  Body& rest_;
};

/// Bodies up to this size are held in memory.
inline constexpr Bytes kHeldBody = 8 * kMiB;

/// Reads up to kHeldBody bytes; none of one that goes in one put and is not held. Failure: what the
/// body failed with; invalid_argument where a whole one is of another size than announced.
[[nodiscard]] Task<BegunBody> begin_body(const Incoming& incoming);

/// Puts all of a body: in one put where it is held, else in parts as it comes in. Memory: a few
/// parts, which may grow (`part_of_unknown_body`). `body` can be put again where it is whole.
/// Failure: as Store::put, and of the body; invalid_argument for another size than announced;
/// limit_exceeded for one of unknown length where the store has no multipart uploads.
[[nodiscard]] Task<PutResult> put_body(const Context& context, Store& store, const std::string& key,
                                       BegunBody& body, PutOptions options);

/// How copies of a body must be cut to get its ETag. Empty where no client has asked for that.
[[nodiscard]] std::vector<Bytes> cuts_of(const BegunBody& body);

}  // namespace godwit::transfer
