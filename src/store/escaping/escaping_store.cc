#include "store/escaping/escaping_store.h"

#include <algorithm>
#include <utility>

#include "store/escaping/escaped_name.h"
#include "store/escaping/merged_listing.h"
#include "store/layers/forwarding.h"
#include "store/objects.h"

namespace godwit::escaping {
namespace {

/// Starts the ID of an upload to an escaped name, which the key alone does not always reveal.
constexpr std::string_view kEscapedUpload = "escaped-";

/// Returns `upload` as the backend knows it.
UploadId in_backend(UploadId upload) {
  if (!upload.id.starts_with(kEscapedUpload)) return upload;
  upload.id.erase(0, kEscapedUpload.size());
  upload.key = escaped_name(upload.key);
  return upload;
}

/// Returns an upload of the backend as callers know it.
UploadId under_key(const std::string& key, UploadId upload) {
  if (std::exchange(upload.key, key) != key) upload.id.insert(0, kEscapedUpload);
  return upload;
}

/// Returns the options for writing the object of `key` under `name`.
PutOptions options_for(const std::string& key, const std::string& name, PutOptions options) {
  if (name != key) add_tail(key, options.metadata);
  return options;
}

void restore_key(const std::string& key, ObjectInfo& info) {
  info.key = key;
  remove_tail(info.metadata);
}

class EscapingStore final : public ForwardingStore {
 public:
  EscapingStore(std::unique_ptr<Store> backend, KeyRule rule, BackendTests tests, NameLimits limits)
      : ForwardingStore(std::move(backend)),
        backend_(inner()),
        mapper_(backend_, std::move(rule), std::move(tests)),
        placement_(backend_, mapper_, std::move(limits)),
        identity_(backend_.identity()) {
    // Use a distinct service name, so that no server-side copy bypasses the mapping of its source.
    identity_.service.insert(0, "escaping ");
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override {
    // A backend may withdraw a capability at any time.
    capabilities_ = backend_.capabilities();
    capabilities_.check_path = nullptr;
    return capabilities_;
  }
  Store& driver() override { return *this; }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    return is_ordinary(key) ? backend_.head(context, key) : head_mapped(context, key);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    return is_ordinary(key) ? backend_.get(context, key, options)
                            : get_mapped(context, key, options);
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    return is_ordinary(key) ? backend_.put(context, key, upload, options)
                            : put_mapped(context, key, upload, options);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_TRY(const Place place, co_await placement_.place(context, key));
    const std::string& name = place.name;
    GODWIT_CO_TRY(CopySource from, co_await map_source(context, source));
    PutOptions mapped = options;
    if (source.metadata == MetadataFrom::source && (name != key || from.key != source.key)) {
      // The backend would copy the tail of the source's key, so pass the metadata explicitly.
      GODWIT_CO_TRY(ObjectInfo info, co_await source.store->head(context, source.key));
      from.metadata = MetadataFrom::options;
      if (from.if_match.empty()) from.if_match = info.etag;
      mapped.metadata = std::move(info.metadata);
      mapped.permissions = info.permissions;
      if (backend_.capabilities().keeps_modified) mapped.modified = info.modified;
    }
    mapped = options_for(key, name, std::move(mapped));
    co_return co_await backend_.copy(context, name, from, mapped);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    std::vector<std::string> names;
    for (const std::string& key : keys) {
      GODWIT_CO_TRY(std::string name, co_await placement_.find(context, key));
      if (name == key &&
          (placement_.has_two_names(key) || mapper_.fit(key) == KeyFit::if_present)) {
        // A late or external write can have hidden an escaped object, which must not appear again.
        const std::string hidden = escaped_name(key);
        Result<void> removed = co_await remove_one(context, backend_, hidden);
        if (!removed) co_return fail(std::move(removed).error().with(Outcome::not_applied));
      }
      placement_.will_remove(context, name);
      names.push_back(std::move(name));
    }
    co_return co_await backend_.remove(context, names, options);
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    if (options.depth == Depth::directories) return backend_.list(options);
    if (options.has_plain_names &&
        is_ordinary(options.prefix + std::string(ListOptions::kMaxPlainName, 'a')))
      return backend_.list(options);
    return list_merged(backend_, mapper_, options);
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    GODWIT_CO_TRY(const Place place, co_await placement_.place(context, key));
    const PutOptions mapped = options_for(key, place.name, options);
    GODWIT_CO_TRY(UploadId upload, co_await uploads().create(context, place.name, mapped));
    co_return under_key(key, std::move(upload));
  }

  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    const UploadId named = in_backend(upload);
    co_return co_await uploads().put_part(context, named, position, part);
  }

  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    const UploadId named = in_backend(upload);
    GODWIT_CO_TRY(const CopySource from, co_await map_source(context, source));
    co_return co_await uploads().copy_part(context, named, position, from);
  }

  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override {
    const UploadId named = in_backend(upload);
    co_return co_await uploads().parts(context, named);
  }

  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    const UploadId named = in_backend(upload);
    GODWIT_CO_TRY(const Place place, co_await placement_.place(context, upload.key));
    if (place.name != named.key) {
      co_return fail(
          Error(Code::unavailable, "a key with a colliding path changed during the upload")
              .with(Reason::path_conflict)
              .with_hint("upload the object again")
              .at(location_of(*this, "complete upload", upload.key)));
    }
    const PutOptions mapped = options_for(upload.key, named.key, options);
    co_return co_await uploads().complete(context, named, parts, mapped);
  }

  Task<void> abort(const Context& context, const UploadId& upload) override {
    const UploadId named = in_backend(upload);
    co_return co_await uploads().abort(context, named);
  }

  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override {
    GODWIT_CO_TRY(const bool is_escaped, co_await mapper_.is_folder_escaped(context, prefix));
    std::vector<std::string> prefixes;
    if (!is_escaped) prefixes.push_back(prefix);
    if (is_escaped || !kEscapedNames.starts_with(prefix))
      prefixes.push_back(escaped_prefix(prefix));
    std::vector<UploadId> all;
    for (const std::string& each : prefixes) {
      GODWIT_CO_TRY(std::vector<UploadId> found, co_await uploads().list(context, each));
      for (UploadId& upload : found) {
        std::optional<SpelledKey> key = parse_escaped_name(upload.key);
        if (key && !key->is_truncated) upload = under_key(key->text, std::move(upload));
        if (upload.key.starts_with(prefix)) all.push_back(std::move(upload));
      }
    }
    std::ranges::stable_sort(all, {}, &UploadId::key);
    co_return all;
  }

 private:
  using Place = Placement::Place;

  [[nodiscard]] bool is_ordinary(std::string_view key) const {
    return mapper_.fit(key) == KeyFit::always && !placement_.has_two_names(key);
  }
  [[nodiscard]] Multipart& uploads() { return *backend_.multipart(); }

  Task<ObjectInfo> head_mapped(const Context& context, const std::string& key) {
    GODWIT_CO_TRY(std::string name, co_await mapper_.name_of(context, key));
    Result<ObjectInfo> info = co_await backend_.head(context, name);
    const bool is_absent = !info && info.error().code() == Code::not_found;
    if (is_absent && name == key && placement_.has_two_names(key)) {
      name = escaped_name(key);
      info = co_await backend_.head(context, name);
    }
    if (info) restore_key(key, *info);
    co_return info;
  }

  Task<GetResult> get_mapped(const Context& context, const std::string& key,
                             const GetOptions& options) {
    GODWIT_CO_TRY(std::string name, co_await mapper_.name_of(context, key));
    Result<GetResult> got = co_await backend_.get(context, name, options);
    // A folder of that name fails any condition.
    const bool may_be_absent = !got && (got.error().code() == Code::not_found ||
                                        got.error().code() == Code::precondition_failed);
    if (may_be_absent && name == key) {
      GODWIT_CO_TRY(name, co_await placement_.find(context, key));
      if (name != key) got = co_await backend_.get(context, name, options);
    }
    if (got) restore_key(key, got->info);
    co_return got;
  }

  Task<PutResult> put_mapped(const Context& context, const std::string& key, Upload upload,
                             const PutOptions& options) {
    GODWIT_CO_TRY(const Place place, co_await placement_.place(context, key));
    const PutOptions mapped = options_for(key, place.name, options);
    co_return co_await backend_.put(context, place.name, upload, mapped);
  }

  /// Returns `source` as an object of the source's backend.
  static Task<CopySource> map_source(const Context& context, CopySource source) {
    if (auto* const from = dynamic_cast<EscapingStore*>(&source.store->driver())) {
      source.store = &from->backend_;
      GODWIT_CO_TRY(source.key, co_await from->placement_.find(context, source.key));
    }
    co_return source;
  }

  Store& backend_;
  KeyMapper mapper_;
  Placement placement_;
  StoreIdentity identity_;
  mutable Capabilities capabilities_;
};

}  // namespace

OptionInfo escape_keys_option() {
  return {.name = kEscapeKeys,
          .help =
              "`yes` encodes the keys and the metadata that this store cannot hold as they are; "
              "`no` passes them on unchanged",
          .fallback = "no (yes in a group)",
          .choices = {"no", "yes"}};
}

Result<bool> take_escape_keys(StoreSpec& spec) {
  const std::vector<OptionInfo> known = {escape_keys_option()};
  GODWIT_TRY(const std::string value, OptionReader(spec, known).choice(kEscapeKeys));
  spec.options.erase(kEscapeKeys);
  return value == "yes";
}

std::unique_ptr<Store> with_escaping(std::unique_ptr<Store> backend, KeyRule rule,
                                     BackendTests tests, NameLimits limits) {
  GODWIT_ASSERT(backend->capabilities().user_metadata);
  return std::make_unique<EscapingStore>(std::move(backend), std::move(rule), std::move(tests),
                                         std::move(limits));
}

}  // namespace godwit::escaping
