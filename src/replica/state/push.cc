#include "replica/state/push.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace godwit::replica {
Result<void> check_not_repaired(Holding holding, const catalog::Dot& write,
                                const catalog::VersionVector& lost, const std::string& store) {
  if (holding == Holding::version || !may_be_lost(write, lost)) return {};
  return fail(Code::unavailable,
              fmt::format("'{}' lost objects before the write was replicated", store));
}

PushInbox::Listed::Listed(PushInbox& inbox, const Push& push) : inbox_(inbox), push_(push) {
  if (push.is_self_contained()) inbox.pushes_[push.entry.key].push_back(&push);
}

PushInbox::Listed::~Listed() {
  const auto listed = inbox_.pushes_.find(push_.entry.key);
  if (listed == inbox_.pushes_.end()) return;
  const auto own = std::ranges::find(listed->second, &push_);
  if (own != listed->second.end()) listed->second.erase(own);
  if (listed->second.empty()) inbox_.pushes_.erase(listed);
}

std::shared_ptr<const PushedObject> PushInbox::object_of(const std::string& key,
                                                         const catalog::Dot& dot) const {
  const auto listed = pushes_.find(key);
  if (listed == pushes_.end()) return nullptr;
  const auto push = std::ranges::find(listed->second, dot, &Push::write);
  return push == listed->second.end() ? nullptr : (*push)->object;
}

bool PushInbox::replaces(const std::string& key, const catalog::Dot& dot) const {
  const auto listed = pushes_.find(key);
  return listed != pushes_.end() && std::ranges::any_of(listed->second, [&dot](const Push* push) {
           const catalog::Record& record = push->entry.record;
           return record.context.covers(dot) && !holds(record.versions, dot);
         });
}

std::optional<catalog::FeedEntry> PushInbox::successor_of(const catalog::FeedEntry& offer) const {
  const auto listed = pushes_.find(offer.key);
  if (listed == pushes_.end()) return std::nullopt;
  std::optional<catalog::FeedEntry> newest;
  for (const Push* const push : listed->second) {
    // A small write must not wait for an assembly.
    if (push->object && push->object->is_upload()) continue;
    const catalog::Record& known = newest ? newest->record : offer.record;
    catalog::Record both = join(known, push->entry.record);
    const catalog::Record& pushed = push->entry.record;
    // Skipping a concurrent version would keep it out of the conflict archive.
    const bool replaces_all = both.versions == pushed.versions && both.hidden == pushed.hidden;
    if (both.versions == known.versions || !replaces_all) continue;
    newest = push->entry;
    newest->record = std::move(both);
  }
  return newest;
}

}  // namespace godwit::replica
