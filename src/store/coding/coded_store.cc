#include "store/coding/coded_store.h"

#include <utility>

#include "store/coding/coded_listing.h"
#include "store/coding/coded_multipart.h"
#include "store/coding/decoding_reader.h"
#include "store/coding/encoding_writer.h"
#include "store/layers/forwarding.h"

namespace godwit::coding {
namespace {

class CodedStore final : public ForwardingStore {
 public:
  CodedStore(World& world, std::unique_ptr<Store> store, const CodingSpec& spec,
             std::optional<KeyRing> keys, Listed listed)
      : ForwardingStore(std::move(store)),
        keys_(std::move(keys)),
        listed_(listed),
        identity_(inner().identity()),
        capabilities_(inner().capabilities()),
        reader_(inner(), keys_ ? &*keys_ : nullptr, spec),
        writer_(world, inner(), reader_, spec, keys_ ? &*keys_ : nullptr),
        multipart_(world, inner(), writer_) {
    // Use a distinct service name, so that no server-side copy bypasses compression or encryption.
    identity_.service.insert(0, "coded ");
    capabilities_.server_side_copy = capabilities_.appends = false;
    capabilities_.put_returns_md5 = capabilities_.remove_if_match = false;
    capabilities_.list_has_etag = true;
    // S3 clients may send parts in any order, but this wrapper can buffer only a few early parts.
    capabilities_.s3_uploads = false;
    if (!capabilities_.multipart) capabilities_.max_put_size = kMaxInMemoryBody;
    if (!capabilities_.multipart || !spec.changes()) return;
    capabilities_.max_put_size = std::numeric_limits<Bytes>::max();
    capabilities_.min_part_size = 1;
    capabilities_.max_part_size = CodedMultipart::kLargestPart;
    capabilities_.max_parts = CodedMultipart::kMaxPartCount;
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override {
    // A backend may withdraw a capability at any time.
    const Capabilities& backend = ForwardingStore::capabilities();
    capabilities_.put_if_absent = backend.put_if_absent;
    capabilities_.put_if_match = backend.put_if_match;
    capabilities_.max_removes = backend.max_removes;
    // Encoding adds less than 1 % to an object that is near the backend's limit.
    capabilities_.version_copy_limit =
        backend.server_side_copy ? backend.max_put_size / 100 * 99 : 0;
    return capabilities_;
  }
  /// Returns this wrapper, not the backend, so that a server-side copy cannot bypass the encoding.
  Store& driver() override { return *this; }
  Multipart* multipart() override { return capabilities_.multipart ? &multipart_ : nullptr; }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    Result<DecodedInfo> decoded = co_await reader_.head(context, key);
    if (!decoded) co_return located(std::move(decoded).error(), "head", key);
    co_return std::move(decoded->info);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    Result<GetResult> got = co_await reader_.get(context, key, options);
    if (!got) co_return located(std::move(got).error(), "get", key);
    co_return got;
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    Result<PutResult> stored = co_await writer_.put(context, key, upload, options);
    if (!stored) co_return located(std::move(stored).error(), "put", key);
    co_return stored;
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_CHECK(check_key(key));
    if (&source.store->driver() != this)
      co_return located(Error(Code::unsupported, "the source is in another store"), "copy", key);
    Result<PutResult> copied = co_await writer_.copy(context, key, source, options);
    if (!copied) co_return located(std::move(copied).error(), "copy", key);
    co_return copied;
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    if (options.if_match.empty()) co_return co_await inner().remove(context, keys);
    co_return located(Error(Code::unsupported, "an encoded store has no conditional delete"),
                      "remove", keys.front());
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    PlaintextCache* cache = listed_ == Listed::often ? &cache_ : nullptr;
    return describe_listing(inner().list(options), reader_, cache);
  }

 private:
  [[nodiscard]] std::unexpected<Error> located(Error error, const char* operation,
                                               const std::string& key) const {
    return fail(std::move(error).at(location_of(*this, operation, key)));
  }

  std::optional<KeyRing> keys_;
  Listed listed_;
  PlaintextCache cache_;
  StoreIdentity identity_;
  mutable Capabilities capabilities_;
  DecodingReader reader_;
  EncodingWriter writer_;
  CodedMultipart multipart_;
};

}  // namespace

Result<std::unique_ptr<Store>> with_coding(World& world, std::unique_ptr<Store> inner,
                                           const std::optional<CodingSpec>& spec, Listed listed) {
  if (!spec) return inner;
  if (!inner->capabilities().user_metadata) {
    return fail(Code::unsupported, "compression and encryption require a store with metadata");
  }
  std::optional<KeyRing> keys;
  if (!spec->key_file.empty()) {
    auto loaded = load_keys(world, spec->key_file);
    if (!loaded) return fail(std::move(loaded).error().with_context("encryption_key_file"));
    keys = *std::move(loaded);
  }
  return std::make_unique<CodedStore>(world, std::move(inner), *spec, std::move(keys), listed);
}

}  // namespace godwit::coding
