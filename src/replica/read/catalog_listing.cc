#include "replica/read/catalog_listing.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "replica/format/envelope.h"
#include "store/objects.h"

namespace godwit::replica {
namespace {

static_assert(catalog::kInternalKeys == kOwnKeys && kind_of(kPartKeys).has_draft);

/// Maximum number of rows per walk, so that a long run of tombstones cannot occupy a thread.
constexpr std::size_t kMaxRowsPerWalk = 10'000;

/// Collects one page from the catalog's rows. Runs on the catalog's threads.
struct PageBuilder {
  const ListOptions& range;
  ConflictPolicy policy;
  bool restores_removed;  ///< a read of an externally deleted object would restore the object
  std::vector<ListEntry> page = {};

  kv::WalkStep add(std::string_view key, catalog::Entry& entry) {
    if (!catalog::is_listed(key, range.prefix)) return {.skip_to = std::string(kOwnKeys) + '\xff'};
    const std::string_view folder = common_prefix(range, key);
    const std::string_view name = folder.empty() ? key : folder;
    if (!range.end_before.empty() && name >= range.end_before) return {.stops = true};
    if (!folder.empty() && folder <= range.start_after) return kv::WalkStep::past_folder(folder);
    const catalog::Version* const version = chosen(policy, entry.record.versions);
    catalog::StoredObject& stored = entry.stored;
    if (version == nullptr || (stored.is_removed() && !restores_removed)) return {};
    if (folder.empty()) {
      page.push_back(
          {.key = std::string(key), .size = stored.size, .etag = std::move(stored.etag)});
      set_listed_attributes(page.back(), *version);
    } else {
      page.push_back({.key = std::string(folder), .is_prefix = true});
    }
    if (page.size() >= range.page_size) return {.stops = true};
    return folder.empty() ? kv::WalkStep() : kv::WalkStep::past_folder(folder);
  }
};

}  // namespace

std::string_view common_prefix(const ListOptions& range, std::string_view key) {
  if (range.depth != Depth::level) return {};
  return key.substr(0, key.find('/', range.prefix.size()) + 1);
}

Task<std::vector<ListEntry>> list_catalog(const Context& context, const ReplicaCore& core,
                                          const ListOptions& range) {
  PageBuilder builder{range, core.options.policy, !core.is_source()};
  std::optional<std::string> resume = range.start_after + '\0';
  while (resume) {
    GODWIT_CO_CHECK(context.check());
    const std::string first = *std::exchange(resume, std::nullopt);
    std::size_t rows = 0;
    const catalog::Catalog::EntryVisitor visit = [&](std::string_view key, catalog::Entry& entry) {
      if (++rows <= kMaxRowsPerWalk) return builder.add(key, entry);
      resume = key;
      return kv::WalkStep{.stops = true};
    };
    GODWIT_CO_CHECK(co_await core.catalog.walk(context, range.prefix, first, visit));
  }
  co_return std::move(builder.page);
}

}  // namespace godwit::replica
