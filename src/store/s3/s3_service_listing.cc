#include "store/s3/s3_service_listing.h"

#include <algorithm>
#include <utility>

#include "store/objects.h"

namespace godwit::s3 {
namespace {

class ServiceListing final : public Listing {
 public:
  ServiceListing(BucketSet& buckets, ListOptions options)
      : buckets_(buckets), options_(std::move(options)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    if (!has_begun_) GODWIT_CO_CHECK(co_await select_buckets(context));
    has_begun_ = true;
    while (!remaining_.empty()) {
      const auto& [folder, bucket] = *remaining_.begin();
      Result<Entries> page = co_await read(context, folder, bucket);
      // A bucket that was deleted during the listing is empty.
      if (!page && page.error().code() == Code::not_found) page = Entries();
      GODWIT_CO_CHECK(page);
      const bool is_common_prefix = !page->empty() && is_rolled_up(folder);
      if (is_common_prefix) page = Entries{{.key = folder, .is_prefix = true}};
      if (is_common_prefix || page->empty()) {
        objects_.reset();
        remaining_.erase(remaining_.begin());
      }
      if (!page->empty()) co_return page;
    }
    co_return Entries();
  }

 private:
  using Entries = std::vector<ListEntry>;
  struct Bucket {
    std::string name;
    WallTime created{};
  };

  Task<void> select_buckets(const Context& context) {
    if (options_.prefix.starts_with(kOwnKeys)) {
      remaining_[""] = {.name = buckets_.system_bucket()};
      co_return Result<void>();
    }
    GODWIT_CO_TRY(const auto all, co_await buckets_.list(context));
    for (const auto& [name, created] : all) {
      const std::string folder = name + "/";
      if (name == buckets_.system_bucket() || !is_in_range(folder)) continue;
      if (buckets_.is_user_bucket(name)) {
        remaining_[folder] = {name, created};
      } else if (options_.left_out) {
        options_.left_out(name, "a bucket whose name breaks S3's current naming rules");
      }
    }
    co_return Result<void>();
  }

  /// Returns true if the bucket is listed as one common prefix.
  [[nodiscard]] bool is_rolled_up(const std::string& folder) const {
    return options_.depth == Depth::level && options_.prefix.size() < folder.size();
  }

  [[nodiscard]] bool is_in_range(const std::string& folder) const {
    if (!folder.starts_with(options_.prefix) && !options_.prefix.starts_with(folder)) return false;
    if (!options_.end_before.empty() && folder >= options_.end_before) return false;
    return folder > options_.start_after ||
           (options_.start_after.starts_with(folder) && !is_rolled_up(folder));
  }

  [[nodiscard]] ListOptions options_within(const std::string& folder) const {
    if (is_rolled_up(folder)) return {.page_size = 1};
    const auto relative = [&folder](const std::string& key) {
      return key.starts_with(folder) ? key.substr(folder.size()) : std::string();
    };
    return {.prefix = relative(options_.prefix),
            .start_after = relative(options_.start_after),
            .end_before = relative(options_.end_before),
            .depth = options_.depth,
            .page_size = options_.page_size};
  }

  /// Returns the bucket's next entries, starting with the bucket object.
  Task<Entries> read(const Context& context, const std::string& folder, const Bucket& bucket) {
    if (!objects_) {
      GODWIT_CO_TRY(Store* const store, co_await buckets_.find(context, bucket.name));
      std::optional<ObjectInfo> object;
      if (folder.starts_with(options_.prefix) && folder > options_.start_after) {
        GODWIT_CO_TRY(object, co_await buckets_.describe(context, bucket.name, bucket.created));
      }
      objects_ = store->list(options_within(folder));
      if (object) co_return Entries{row_of(*object)};
    }
    GODWIT_CO_TRY(Entries page, co_await objects_->next(context));
    for (ListEntry& entry : page) entry.key.insert(0, folder);
    co_return page;
  }

  BucketSet& buckets_;
  ListOptions options_;
  bool has_begun_ = false;
  /// The buckets by the prefix of their keys. That order differs from the order of their names:
  /// "logs-old/" sorts before "logs/".
  std::map<std::string, Bucket> remaining_;
  std::unique_ptr<Listing> objects_;  ///< of the first remaining bucket
};

}  // namespace

std::unique_ptr<Listing> list_service(BucketSet& buckets, const ListOptions& options) {
  return std::make_unique<ServiceListing>(buckets, options);
}

}  // namespace godwit::s3
