#include "transfer/copy.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "store/errors.h"
#include "store/etag.h"
#include "transfer/bodies.h"
#include "transfer/modified.h"
#include "transfer/part_layout.h"
#include "transfer/parts_copy.h"

namespace godwit::transfer {
namespace {

std::optional<ContentEtag> content_etag_of(const Store& store, const std::string& etag) {
  return store.capabilities().etag_is_md5 ? ContentEtag::parse(etag) : std::nullopt;
}

Error etag_mismatch(const std::string& wanted, const std::string& got) {
  return Error(Code::corrupted,
               fmt::format("the target stored content with the ETag {}, expected {}", got, wanted))
      .with(Retry::later)
      .with_hint("if the target's ETags are not MD5s, set etag=opaque in the target's URL");
}

Error unexpected_version(const Store& source, const std::string& key) {
  return Error(Code::precondition_failed, "the source is not the expected version")
      .at(location_of(source, "get", key));
}

/// How to verify the data read from the source during a streamed copy. Hashing is unnecessary for a
/// single-part object if the target's PUT response has the MD5 of the received data.
struct SourceCheck {
  bool hash = false;
  std::optional<Bytes> part_size;  // part size of the source's ETag
  std::string expected;            // the ETag that the hash must produce
};

SourceCheck source_check_for(const StorePair& stores, const ObjectInfo& info) {
  const bool target_returns_md5 = stores.target.capabilities().put_returns_md5;
  const auto token = content_etag_of(stores.source, info.etag);
  if (!token) return {};
  if (token->parts == 0) {
    return {.hash = !target_returns_md5, .part_size = {}, .expected = info.etag};
  }
  // Without the part size, the multipart ETag cannot be recomputed, so skip the verification.
  const std::optional<Bytes> part_size = token->parts == 1 ? info.size : info.part_size;
  if (part_size.value_or(0) == 0) return {};
  return {.hash = true, .part_size = part_size, .expected = info.etag};
}

}  // namespace

bool same_service(const StorePair& stores) {
  return stores.target.capabilities().server_side_copy &&
         stores.source.identity().service == stores.target.identity().service;
}

PutOptions put_options_for(const StorePair& stores, const ObjectInfo& info,
                           const Annotate* annotate) {
  PutOptions options;
  options.metadata = info.metadata;
  options.metadata.storage_class.clear();
  // Set the copy's mtime only if the source or the target has file mtimes, which buckets do not.
  if (stores.source.capabilities().keeps_modified || stores.target.capabilities().keeps_modified) {
    options.modified = modified_of(info);
  }
  options.permissions = info.permissions;
  if (content_etag_of(stores.source, info.etag)) options.content_etag = info.etag;
  if (annotate != nullptr) (*annotate)(info, options);
  return options;
}

struct Copier::Impl {
  Impl(StorePair pair, const TransferOptions& chosen, const CopyResources& shared)
      : stores(pair),
        options(chosen),
        resources(shared),
        own_bandwidth(shared.world, chosen.bandwidth),
        bandwidth(shared.bandwidth != nullptr ? *shared.bandwidth : own_bandwidth) {}

  /// Copies an object server-side. `info` identifies the source version to copy; null copies the
  /// source's current version and metadata.
  Task<void> in_service(const Context& context, const ListEntry& entry,
                        const std::string& target_key, const ObjectInfo* info) {
    CopySource from;
    from.store = &stores.source;
    from.key = entry.key;
    from.size_hint = entry.size;
    PutOptions put;
    if (info != nullptr) {
      put = put_options_for(stores, *info, resources.annotate);
      from.metadata = MetadataFrom::options;
      // Copy only the version that `info` describes, because the new metadata comes from `info`.
      from.if_match = info->etag;
    }
    auto done = co_await stores.target.copy(context, target_key, from, put);
    if (!done && done.error().code() == Code::unsupported) {
      const Precondition unconditional;
      GODWIT_CO_CHECK(co_await stream(context, entry, target_key, unconditional, from.if_match));
      co_return Result<void>();
    }
    if (!done && is_unmet_condition(done.error()) && !from.if_match.empty()) {
      co_return fail(Error(Code::unavailable, "the source changed while it was copied")
                         .at(location_of(stores.source, "copy", entry.key)));
    }
    GODWIT_CO_TRY(const PutResult copied, std::move(done));
    const auto wanted = content_etag_of(stores.source, entry.etag);
    const auto stored = content_etag_of(stores.target, copied.etag);
    if (wanted && stored && entry.etag != copied.etag && wanted->parts == stored->parts) {
      // The copy's ETag is not the listed ETag: the source was replaced, or the copy is corrupt.
      GODWIT_CO_TRY(const ObjectInfo now, co_await stores.source.head(context, entry.key));
      if (now.etag != copied.etag) co_return fail(etag_mismatch(now.etag, copied.etag));
    }
    resources.progress.bytes += entry.size;
    co_return Result<void>();
  }

  /// Returns the part size of `entry`, which a GET does not report, if the object has several
  /// parts.
  Task<std::optional<Bytes>> part_size_of(const Context& context, const ListEntry& entry) {
    const auto token = content_etag_of(stores.source, entry.etag);
    if (!token || token->parts < 2) co_return std::nullopt;
    GODWIT_CO_TRY(const ObjectInfo info, co_await stores.source.head(context, entry.key));
    co_return info.etag == entry.etag ? info.part_size : std::nullopt;
  }

  /// Copies an object with one GET and one PUT, and returns its size. Unless `version` is empty,
  /// the source must have that ETag.
  Task<Bytes> stream(const Context& context, const ListEntry& entry, const std::string& target_key,
                     const Precondition& replaced, std::string version = {}) {
    GODWIT_CO_TRY(const std::optional<Bytes> part_size, co_await part_size_of(context, entry));
    const GetOptions whole{.size_hint = entry.size};
    GODWIT_CO_TRY(GetResult got, co_await stores.source.get(context, entry.key, whole));
    if (!version.empty() && got.info.etag != version)
      co_return fail(unexpected_version(stores.source, entry.key));
    if (got.info.etag == entry.etag && part_size) got.info.part_size = part_size;
    const SourceCheck check = source_check_for(stores, got.info);
    PutOptions put = put_options_for(stores, got.info, resources.annotate);
    // Give the target the source's ETag only if this transfer checks the data against that ETag.
    put.content_etag = check.expected;
    put.condition = replaced.condition;
    put.etag = replaced.etag;
    MeteredBody metered(*got.body, context, bandwidth, resources.progress.bytes);
    std::optional<HashingBody> hashing;
    if (check.hash) hashing.emplace(context.world(), metered, check.part_size, check.expected);
    const Upload upload{hashing ? static_cast<Body*>(&*hashing) : &metered, got.info.size};
    GODWIT_CO_CHECK(co_await stores.target.put(context, target_key, upload, put));
    co_return got.info.size;
  }

  /// Copies an object with one GET and a multipart upload, and returns its size.
  Task<Bytes> parts_from_stream(const Context& context, const std::string& key,
                                const std::string& target_key, const PartsCopyParams& params) {
    const GetOptions whole;
    GODWIT_CO_TRY(GetResult got, co_await stores.source.get(context, key, whole));
    GODWIT_CO_CHECK(co_await stream_in_parts(context, params, got, target_key));
    co_return got.info.size;
  }

  [[nodiscard]] bool wants_parts(const ListEntry& entry) const {
    Store& target = stores.target;
    if (target.multipart() == nullptr) return false;
    if (entry.size > target.capabilities().max_put_size) return true;
    const auto token = content_etag_of(stores.source, entry.etag);
    const bool is_multipart = token && token->parts > 0;
    if (is_multipart && target.capabilities().put_returns_md5) return true;
    if (same_service(stores) || (token && !is_multipart)) return false;
    return entry.size > options.multipart_threshold;
  }

  /// Returns true if the target has refused a copy in parts, and may accept a single request. MinIO
  /// refuses parts for a key that ends in '/', and Garage refuses an empty part.
  template <class T>
  [[nodiscard]] bool needs_single_put(const Result<T>& in_parts, const ListEntry& entry) const {
    return !in_parts && is_refusal(in_parts.error()) &&
           entry.size <= stores.target.capabilities().max_put_size;
  }

  StorePair stores;
  const TransferOptions& options;
  CopyResources resources;
  BandwidthLimiter own_bandwidth;
  BandwidthLimiter& bandwidth;
};

Copier::Copier(StorePair stores, const TransferOptions& options, const CopyResources& resources)
    : impl_(std::make_unique<Impl>(stores, options, resources)) {}

Copier::~Copier() = default;

Task<Bytes> Copier::copy(const Context& context, const ListEntry& entry,
                         const std::string& target_key, const Precondition& replaced) {
  if (impl_->wants_parts(entry)) {
    const PartsCopyParams params{impl_->stores, impl_->options, impl_->resources, impl_->bandwidth,
                                 replaced};
    Result<Bytes> moved = co_await copy_in_parts(context, params, entry.key, target_key);
    if (impl_->needs_single_put(moved, entry))
      co_return co_await impl_->stream(context, entry, target_key, replaced);
    if (moved || moved.error().code() != Code::precondition_failed) co_return moved;
    // A source that has been replaced once may be replaced during every copy in ranges.
    co_return co_await impl_->parts_from_stream(context, entry.key, target_key, params);
  }
  if (!same_service(impl_->stores))
    co_return co_await impl_->stream(context, entry, target_key, replaced);
  std::optional<ObjectInfo> info;
  if (impl_->resources.annotate != nullptr) {
    GODWIT_CO_TRY(info, co_await impl_->stores.source.head(context, entry.key));
  }
  const ObjectInfo* const version = info ? &*info : nullptr;
  GODWIT_CO_CHECK(co_await impl_->in_service(context, entry, target_key, version));
  co_return entry.size;
}

}  // namespace godwit::transfer
