#include "store/layers/shard_view.h"

#include <utility>

#include "store/layers/forwarding.h"
#include "store/objects.h"

namespace godwit {
namespace {

/// Translates between a shard's keys and the names in the whole store.
struct ShardNames {
  Shard shard;
  std::string folder = ".godwit" + shard.path() + "/";

  [[nodiscard]] bool is_foreign(std::string_view key) const {
    return !key.starts_with(kOwnKeys) && !shard.holds(key);
  }
  /// Idempotent, because a backend may read the renamed source of a copy through this view.
  [[nodiscard]] std::string name_of(const std::string& key) const {
    if (key.starts_with(folder)) return key;
    return key.starts_with(kOwnKeys) ? folder + key.substr(kOwnKeys.size()) : key;
  }
  [[nodiscard]] Result<std::string> writable_name_of(const std::string& key) const {
    if (!is_foreign(key)) return name_of(key);
    return fail(Code::invalid_argument, "the key belongs to another shard");
  }
  [[nodiscard]] bool shows(std::string_view name) const {
    return name.starts_with(kOwnKeys) ? name.starts_with(folder) : shard.holds(name);
  }
  [[nodiscard]] std::string key_of(std::string name) const {
    if (name.starts_with(folder)) name.replace(0, folder.size(), kOwnKeys);
    return name;
  }
  /// Returns a CopySource or an UploadId with the name of its key.
  template <class T>
  [[nodiscard]] T renamed(T value) const {
    value.key = name_of(value.key);
    return value;
  }
  /// Reduces listed entries to those of the shard, under their keys.
  template <class T>
  void select(std::vector<T>& entries) const {
    std::erase_if(entries, [this](const T& entry) { return !shows(entry.key); });
    for (T& entry : entries) entry.key = key_of(std::move(entry.key));
  }
};

/// Reads at most one page of each bucket of another shard.
class ShardListing final : public Listing {
 public:
  ShardListing(Store& whole, const ShardNames& names, ListOptions options)
      : whole_(whole), names_(names), options_(std::move(options)) {
    for (std::string* const bound : {&options_.prefix, &options_.start_after, &options_.end_before})
      *bound = names_.name_of(*bound);
    for (auto* const callback : {&options_.left_out, &options_.unreadable}) {
      if (!*callback) continue;
      *callback = [&names, report = *callback](const std::string& name, auto what) {
        if (names.shows(name)) report(names.key_of(name), what);
      };
    }
    pages_ = whole_.list(options_);
  }

  Task<std::vector<ListEntry>> next(const Context& context) override {
    while (true) {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await pages_->next(context));
      if (page.empty()) co_return page;
      if (names_.is_foreign(page.back().key)) skip_bucket_of(page.back().key);
      names_.select(page);
      if (!page.empty()) co_return page;
    }
  }

 private:
  void skip_bucket_of(const std::string& key) {
    constexpr const char* kLastCharacter = "\U0010FFFF";
    const std::size_t slash = key.find('/');
    if (slash == std::string::npos || options_.depth != Depth::all) return;
    std::string end = key.substr(0, slash + 1) + kLastCharacter;
    if (end <= key) return;
    options_.start_after = std::move(end);
    pages_ = whole_.list(options_);
  }

  Store& whole_;
  const ShardNames& names_;
  ListOptions options_;
  std::unique_ptr<Listing> pages_;
};

class ShardView final : public ForwardingStore {
 public:
  ShardView(std::unique_ptr<Store> store, Shard shard, LayoutCheck check)
      : ForwardingStore(std::move(store)), names_{shard}, check_(std::move(check)) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (names_.is_foreign(key)) co_return no_such_object();
    GODWIT_CO_TRY(ObjectInfo info, co_await inner().head(context, names_.name_of(key)));
    info.key = key;
    co_return info;
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    if (names_.is_foreign(key)) co_return no_such_object();
    if (internal_name(key) == "group") GODWIT_CO_CHECK(co_await check_(context, inner()));
    GODWIT_CO_TRY(GetResult object, co_await inner().get(context, names_.name_of(key), options));
    object.info.key = key;
    co_return object;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_TRY(const std::string name, names_.writable_name_of(key));
    co_return co_await inner().put(context, name, upload, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_TRY(const std::string name, names_.writable_name_of(key));
    co_return co_await inner().copy(context, name, names_.renamed(source), options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    std::vector<std::string> names;
    for (const std::string& key : keys) {
      GODWIT_CO_TRY(names.emplace_back(), names_.writable_name_of(key));
    }
    co_return co_await inner().remove(context, names, options);
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<ShardListing>(inner(), names_, options);
  }
  /// Shard 0 collects for the whole store.
  Task<void> collect_garbage(const Context& context) override {
    if (names_.shard.index != 0) co_return Result<void>();
    co_return co_await inner().collect_garbage(context);
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    GODWIT_CO_TRY(const std::string name, names_.writable_name_of(key));
    GODWIT_CO_TRY(UploadId upload, co_await uploads().create(context, name, options));
    upload.key = key;
    co_return upload;
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    co_return co_await uploads().put_part(context, names_.renamed(upload), position, part);
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    co_return co_await uploads().copy_part(context, names_.renamed(upload), position,
                                           names_.renamed(source));
  }
  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override {
    co_return co_await uploads().parts(context, names_.renamed(upload));
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    co_return co_await uploads().complete(context, names_.renamed(upload), parts, options);
  }
  Task<void> abort(const Context& context, const UploadId& upload) override {
    co_return co_await uploads().abort(context, names_.renamed(upload));
  }
  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override {
    GODWIT_CO_TRY(auto open, co_await uploads().list(context, names_.name_of(prefix)));
    names_.select(open);
    co_return open;
  }

 private:
  Multipart& uploads() { return *inner().multipart(); }

  const ShardNames names_;
  const LayoutCheck check_;
};

}  // namespace

std::unique_ptr<Store> with_shard_view(std::unique_ptr<Store> store, Shard shard,
                                       LayoutCheck check) {
  if (shard.is_whole()) return store;
  return std::make_unique<ShardView>(std::move(store), shard, std::move(check));
}

}  // namespace godwit
