#include "store/escaping/overflow.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/checksum.h"
#include "base/percent.h"
#include "store/layers/forwarding.h"
#include "store/objects.h"
#include "store/packed_metadata.h"
#include "world/key_locks.h"

namespace godwit::escaping {
namespace {

constexpr const char* kOverflowField = "godwit-overflow";
constexpr char kBeforeSideHash = '@';
constexpr std::size_t kSideHashLength = 64;
/// S3's 2 KiB, less room for the fields that a driver adds, such as the modification time.
constexpr std::size_t kMaxNativeSize = 2 * kKiB - 160;
/// The limit of a directory store, which exceeds the size of any request that the endpoint accepts.
constexpr Bytes kMaxSideObjectSize = 64 * kKiB;
/// Limits the steps of a collection, which pass no layer that would add a deadline.
constexpr Duration kCollectionStepTimeout = std::chrono::minutes(1);

/// Returns the most that any service counts. MinIO includes the prefix of each header, and a
/// service without tags keeps them in the user metadata.
std::size_t native_size(const Metadata& metadata) {
  constexpr std::size_t kPerField = std::string_view("x-amz-meta-").size();
  std::size_t size = 0;
  for (const auto field : kMetadataTextFields) size += (metadata.*field).size();
  for (const auto& [name, value] : metadata.user) size += kPerField + name.size() + value.size();
  for (const auto& [name, value] : metadata.tags)
    size += percent_encode(name + value, "-._~").size() + 2;
  return size;
}

std::string packed_fields(const Metadata& fields) {
  Packer packer;
  pack(packer, fields);
  return packer.take();
}

/// Adds `fields` to `metadata`, in place of any fields with the same names.
void add_fields(Metadata fields, Metadata& metadata) {
  for (const auto field : kMetadataTextFields) {
    if (!(fields.*field).empty()) metadata.*field = std::move(fields.*field);
  }
  for (auto& [name, value] : fields.user) metadata.user[name] = std::move(value);
  for (auto& [name, value] : fields.tags) metadata.tags[name] = std::move(value);
}

/// Removes fields until `metadata` fits. Keeps the content headers longest, because other programs
/// that read the store need those most.
void shrink_to_fit(Metadata& metadata) {
  const auto fits = [&] { return native_size(metadata) <= kMaxNativeSize; };
  if (!fits())
    std::erase_if(metadata.user, [](const auto& field) { return field.first != kOverflowField; });
  if (!fits()) metadata.tags.clear();
  if (!fits()) metadata = {.storage_class = metadata.storage_class, .user = metadata.user};
}

std::string side_key_of(std::string_view content) {
  return std::string(kSideObjects) + to_hex(sha256(as_bytes(content)));
}

/// Returns the key of the side object that stored metadata names, if any.
std::optional<std::string> side_key_in(const Metadata& stored) {
  const auto field = stored.user.find(kOverflowField);
  if (field == stored.user.end() || !field->second.starts_with(kBeforeSideHash)) return {};
  const std::string hash = field->second.substr(1);
  if (hash.size() != kSideHashLength || hash.find_first_not_of("0123456789abcdef") != hash.npos)
    return {};
  return std::string(kSideObjects) + hash;
}

class OverflowStore final : public ForwardingStore {
 public:
  OverflowStore(World& world, std::unique_ptr<Store> backend, FieldRule rule)
      : ForwardingStore(std::move(backend)), rule_(std::move(rule)), side_locks_(world) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(ObjectInfo info, co_await inner().head(context, key));
    GODWIT_CO_CHECK(co_await restore(context, info));
    co_return info;
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    GODWIT_CO_CHECK(co_await restore(context, got.info));
    co_return got;
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_TRY(const Fitted fitted, co_await fit(context, key, options));
    co_return co_await inner().put(context, key, upload, fitted.options);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    Result<void> valid = check_key(key);
    if (!valid) co_return fail(std::move(valid).error().at(location_of(*this, "copy", key)));
    CopySource from = source;
    PutOptions wanted = options;
    if (source.metadata == MetadataFrom::source) {
      // The backend would copy the name of a side object that lasts only as long as the source.
      GODWIT_CO_TRY(ObjectInfo info, co_await source.store->driver().head(context, source.key));
      if (from.if_match.empty()) from.if_match = info.etag;
      if (!side_key_in(info.metadata)) co_return co_await inner().copy(context, key, from, options);
      GODWIT_CO_TRY(info, co_await source.store->head(context, source.key));
      from.metadata = MetadataFrom::options;
      wanted.metadata = std::move(info.metadata);
    }
    GODWIT_CO_TRY(const Fitted fitted, co_await fit(context, key, wanted));
    co_return co_await inner().copy(context, key, from, fitted.options);
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    GODWIT_CO_TRY(const Fitted fitted, co_await fit(context, key, options));
    co_return co_await inner().multipart()->create(context, key, fitted.options);
  }

  /// Writes the side object again, because a long upload may have outlasted the first one.
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_TRY(const Fitted fitted, co_await fit(context, upload.key, options));
    co_return co_await inner().multipart()->complete(context, upload, parts, fitted.options);
  }

  Task<void> collect_garbage(const Context& context) override {
    const auto listing = inner().list({.prefix = std::string(kSideObjects)});
    const WallTime cutoff = context.world().wall_now() - kSideObjectGrace;
    Result<void> result;
    while (true) {
      const Context for_page = context.with_timeout(kCollectionStepTimeout);
      GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(for_page));
      if (page.empty()) co_return result;
      for (const ListEntry& side : page) {
        GODWIT_CO_CHECK(context.check());
        if (side.modified > cutoff || side_locks_.held(side.key)) continue;
        const Context step = context.with_timeout(kCollectionStepTimeout);
        Result<void> collected = co_await remove_if_unused(step, side.key, cutoff);
        if (result) result = std::move(collected);
      }
    }
  }

 private:
  /// The options for a write to the backend. No collection deletes the side object meanwhile.
  struct Fitted {
    PutOptions options;
    std::unique_ptr<KeyLocks::Held> side_lock = {};
  };

  /// Moves the overflow out of the metadata, and writes the side object if one is needed.
  Task<Fitted> fit(const Context& context, const std::string& key, const PutOptions& options) {
    Fitted fitted{options};
    Metadata& native = fitted.options.metadata;
    Metadata overflow = rule_ ? rule_(native) : Metadata();
    overflow.user.insert(native.user.extract(kOverflowField));  // so that nobody can forge it
    if (overflow != Metadata())
      native.user[kOverflowField] = to_base64(as_bytes(packed_fields(overflow)));
    if (native_size(native) <= kMaxNativeSize) co_return fitted;

    // The side object has all fields. They include the write's ID, so each write has its own name.
    overflow = options.metadata;
    overflow.storage_class.clear();
    Packer packer;
    packer.add(std::string_view(key));
    packer.add(std::string_view(packed_fields(overflow)));
    const std::string content = packer.take();
    if (content.size() > kMaxSideObjectSize) {
      co_return fail(Error(Code::invalid_argument, "the metadata exceeds 64 KiB")
                         .at(location_of(*this, "put", key)));
    }
    const std::string side_key = side_key_of(content);
    native.user[kOverflowField] = kBeforeSideHash + side_key.substr(kSideObjects.size());
    shrink_to_fit(native);

    GODWIT_CO_TRY(KeyLocks::Held held, co_await side_locks_.acquire(context, side_key));
    fitted.side_lock = std::make_unique<KeyLocks::Held>(std::move(held));
    ViewBody body(as_bytes(content));
    const Upload upload{&body, content.size()};
    const PutOptions plain;
    Result<PutResult> written = co_await inner().put(context, side_key, upload, plain);
    if (!written) co_return fail(std::move(written).error().with(Outcome::not_applied));
    co_return fitted;
  }

  /// Replaces the overflow field of a stored object with the fields that it stands for.
  Task<void> restore(const Context& context, ObjectInfo& object) {
    const std::optional<std::string> side_key = side_key_in(object.metadata);
    const auto field = object.metadata.user.extract(kOverflowField);
    if (field.empty()) co_return Result<void>();
    std::string packed;
    if (side_key) {
      GODWIT_CO_TRY(const std::optional<Side> side, co_await read_side(context, *side_key));
      if (side) packed = side->fields;
    } else {
      packed = from_base64(field.mapped()).value_or("");
    }
    Unpacker from(packed);
    add_fields(unpack_metadata(from), object.metadata);
    if (from.is_complete()) co_return Result<void>();
    co_return fail(Error(Code::corrupted, "a part of the object's metadata is missing or damaged")
                       .with_hint("restore .godwit/overflow/, or write the object again")
                       .at(location_of(*this, "get", object.key)));
  }

  struct Side {
    std::string object_key;
    std::string fields;  ///< packed
    WallTime written;
  };

  /// Returns nullopt if the side object is missing or damaged.
  Task<std::optional<Side>> read_side(const Context& context, const std::string& side_key) {
    const GetOptions whole;
    const Result<GetResult> got = co_await inner().get(context, side_key, whole);
    if (!got && got.error().code() != Code::not_found) co_return std::unexpected(got.error());
    if (!got || got->info.size > kMaxSideObjectSize) co_return std::nullopt;
    GODWIT_CO_TRY(const std::string content, co_await read_all(*got->body, kMaxSideObjectSize));
    if (side_key_of(content) != side_key) co_return std::nullopt;
    Unpacker from(content);
    co_return Side{from.text(), from.text(), got->info.modified};
  }

  Task<void> remove_if_unused(const Context& context, const std::string& side_key,
                              WallTime cutoff) {
    GODWIT_CO_TRY(const KeyLocks::Held held, co_await side_locks_.acquire(context, side_key));
    GODWIT_CO_TRY(const std::optional<Side> side, co_await read_side(context, side_key));
    if (!side || side->written > cutoff) co_return Result<void>();
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, inner(), side->object_key));
    if (object && side_key_in(object->metadata) == side_key) co_return Result<void>();
    co_return co_await remove_one(context, inner(), side_key);
  }

  FieldRule rule_;  ///< may be null
  KeyLocks side_locks_;
};

}  // namespace

std::unique_ptr<Store> with_overflow(World& world, std::unique_ptr<Store> backend, FieldRule rule) {
  GODWIT_ASSERT(backend->capabilities().user_metadata);
  return std::make_unique<OverflowStore>(world, std::move(backend), std::move(rule));
}

}  // namespace godwit::escaping
