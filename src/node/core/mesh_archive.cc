#include "node/core/archive.h"
#include "node/core/mesh.h"

namespace godwit::node {
namespace {

/// Each store of a mesh keeps the versions that it has displaced itself. A restore writes at one
/// store, and then waits for the others like a client's write.
class MeshArchive final : public Archive {
 public:
  explicit MeshArchive(mesh::MeshSet& stores) : stores_(stores) {}

  Task<ReviewPage> review(const Context& context, const ReviewQuery& query) override {
    if (!query.store.empty()) GODWIT_CO_CHECK(stores_.find(query.store));
    ReviewPage all;
    for (const mesh::MeshStore& store : stores_.stores()) {
      if (!query.store.empty() && store.name() != query.store) continue;
      if (store.group() == nullptr) {
        all.skipped.push_back(store.name());
        continue;
      }
      const std::unique_ptr<Archive> own = archive_of(*store.group());
      GODWIT_CO_TRY(ReviewPage page, co_await own->review(context, query));
      std::ranges::move(page.items, std::back_inserter(all.items));
    }
    std::ranges::stable_sort(all.items, {}, &ReviewItem::id);
    all.items.erase(std::ranges::unique(all.items, {}, &ReviewItem::id).begin(), all.items.end());
    all.items.resize(std::min(all.items.size(), query.most));
    co_return all;
  }

  /// The first store with the item applies the action, and the others drop their copies.
  Task<void> resolve(const Context& context, const std::string& id, ReviewAction action,
                     const objects::FindBucket& find) override {
    Result<void> resolved = fail(Code::not_found, "no review item has the ID " + id);
    for (mesh::MeshStore* const store : stores_.nearest()) {
      const bool is_own = id.starts_with("conflict/") ||
                          id.substr(id.find('/') + 1).starts_with(store->name() + '/');
      if (store->group() == nullptr || !is_own) continue;
      const std::unique_ptr<Archive> own = archive_of(*store->group());
      const objects::FindBucket here = within(*store->group(), find);
      Result<void> there =
          co_await own->resolve(context, id, resolved ? ReviewAction::drop : action, here);
      if (there && !resolved && action != ReviewAction::retry) {
        const std::string key = id.substr(id.find('/', id.find('/') + 1) + 1);
        there = co_await stores_.confirm(context, *store, key);
      }
      if (!resolved && !replica::is_not_found(there)) resolved = std::move(there);
    }
    co_return resolved;
  }

  Task<RestoreReport> restore(const Context& context, const RestoreOptions& options,
                              const objects::FindBucket& find) override {
    return write(context, &Archive::restore, options, find);
  }
  Task<DeletedPage> list_deleted(const Context& context, const DeletedQuery& query) override {
    const std::unique_ptr<Archive> own = archive_of(nearest());
    co_return co_await own->list_deleted(context, query);
  }
  Task<RestoreReport> undelete(const Context& context, const RestoreOptions& options,
                               const objects::FindBucket& find) override {
    return write(context, &Archive::undelete, options, find);
  }

  /// Reports the store with the most versions. The next page begins where the first store's does.
  Task<PurgeReport> purge(const Context& context, const PurgeOptions& options) override {
    const auto row_at = [](const std::string& cursor) {
      const std::size_t space = cursor.find(' ');
      return std::pair(cursor.substr(space + 1), cursor.substr(0, space));
    };
    PurgeReport all;
    for (const mesh::MeshStore& store : stores_.stores()) {
      GODWIT_CO_TRY(log::PrimaryGroup* const group, store.open_group());
      const std::unique_ptr<Archive> own = archive_of(*group);
      GODWIT_CO_TRY(const PurgeReport report, co_await own->purge(context, options));
      all.versions = std::max(all.versions, report.versions);
      all.bytes = std::max(all.bytes, report.bytes);
      if (all.next.empty() || (!report.next.empty() && row_at(report.next) < row_at(all.next)))
        all.next = report.next;
    }
    co_return all;
  }

 private:
  [[nodiscard]] log::PrimaryGroup& nearest() const { return *stores_.nearest().front()->group(); }

  /// Runs `call` at the nearest store, and then waits for the copies that the group's mode needs.
  Task<RestoreReport> write(const Context& context, decltype(&Archive::restore) call,
                            const RestoreOptions& options, const objects::FindBucket& find) {
    mesh::MeshStore& store = *stores_.nearest().front();
    const std::unique_ptr<Archive> own = archive_of(*store.group());
    const objects::FindBucket here = within(*store.group(), find);
    GODWIT_CO_TRY(RestoreReport report, co_await (*own.*call)(context, options, here));
    for (RestoreStep& step : report.steps) {
      if (step.error || options.dry_run) continue;
      if (auto held = co_await stores_.confirm(context, store, step.key); !held)
        step.error = held.error();
    }
    co_return report;
  }

  /// Returns a `find` whose buckets write to `store`, which can check a condition on its own.
  static objects::FindBucket within(log::PrimaryGroup& store, const objects::FindBucket& find) {
    if (!find) return nullptr;
    return [&store, &find](const std::string& key) -> Task<std::optional<objects::Bucket>> {
      GODWIT_CO_TRY(std::optional<objects::Bucket> bucket, co_await find(key));
      if (bucket) bucket->group = &store;
      co_return bucket;
    };
  }

  mesh::MeshSet& stores_;
};

}  // namespace

std::unique_ptr<Archive> archive_of(mesh::MeshSet& stores) {
  return std::make_unique<MeshArchive>(stores);
}

}  // namespace godwit::node
