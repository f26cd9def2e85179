#include "replica/importer.h"

#include "base/checksum.h"
#include "base/described.h"
#include "replica/decide/decide.h"
#include "replica/decide/history.h"
#include "store/objects.h"
#include "transfer/attributes.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

const RowKey kAdoption{format::RECORD, std::string(kAdoptionKey)};
/// No key sorts after this cursor of the adoption.
constexpr std::string_view kLastCursor = "\xff";

std::string_view body_id_in(const OptionalRow& row) {
  return row ? std::string_view(row->body().id()) : "";
}

/// Returns true if a process of `group` has written the object. An edit keeps the current body's
/// ID.
bool is_leftover(const std::string& group, const Finding& finding) {
  const std::string id = body_id_of(*finding.object);
  return is_body_id_of(id, group, finding.key) && id != body_id_in(finding.row);
}

/// Returns the first of `names`, as many as a system record has room for.
std::map<std::string, std::string> first_names(const Omissions::Names& names) {
  constexpr Bytes kMaxSize = 24 * kKiB;
  std::map<std::string, std::string> first;
  Bytes size = 0;
  for (const auto& [key, reason] : names.reasons) {
    if ((size += key.size() + reason.size()) <= kMaxSize) first.emplace(key, reason);
  }
  return first;
}

}  // namespace

Result<bool> has_adopted_all(const Rows& rows) {
  GODWIT_TRY(const OptionalRow record, rows.find(kAdoption));
  return record && record->value() == kLastCursor;
}

PlainListing::PlainListing(Store& store, const std::string& after, const std::string& prefix) {
  ListOptions range{.prefix = prefix, .start_after = after, .end_before = std::string(kOwnKeys)};
  range.left_out = [this](const std::string& key, std::string_view what) {
    omissions_.left_out.add(key, what);
  };
  range.unreadable = [this](const std::string& key, std::string_view why) {
    unreadable_.insert(key);
    omissions_.unreadable.add(key, why);
  };
  if (after < kOwnKeys) ranges_.push_back(store.list(range));
  range.start_after = std::max(after, std::exchange(range.end_before, {}) + "\U0010ffff");
  ranges_.push_back(store.list(range));
}

Task<std::vector<ListEntry>> PlainListing::next(const Context& context) {
  for (; !ranges_.empty(); ranges_.pop_front()) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await ranges_.front()->next(context));
    if (!page.empty()) co_return page;
  }
  co_return std::vector<ListEntry>();
}

bool PlainListing::has_skipped(std::string_view key) const {
  for (auto end = key.find('/'); end != std::string_view::npos; end = key.find('/', end + 1)) {
    if (unreadable_.contains(key.substr(0, end + 1))) return true;
  }
  return unreadable_.contains(key);
}

Task<std::map<std::string, Omissions>> read_omissions(const Context& context, Catalog& catalog) {
  const RowKey key{format::RECORD, std::string(kOmissionsKey)};
  GODWIT_CO_TRY(const OptionalRow record, co_await catalog.find(context, key));
  std::map<std::string, Omissions> by_store;
  std::string store;
  Omissions found;
  if (record && unpack(record->value(), store, found.left_out.count, found.left_out.reasons,
                       found.unreadable.count, found.unreadable.reasons))
    by_store[store] = std::move(found);
  co_return by_store;
}

Task<void> Importer::record_omissions(const Context& context, const Omissions& found) {
  const RowKey key{format::RECORD, std::string(kOmissionsKey)};
  const std::string value =
      found == Omissions() ? ""
                           : pack(options_.store, found.left_out.count, first_names(found.left_out),
                                  found.unreadable.count, first_names(found.unreadable));
  GODWIT_CO_TRY(const OptionalRow record, co_await parts_.catalog.find(context, key));
  if (value == (record ? record->value() : "")) co_return Result<void>();
  co_return co_await parts_.sequencer.write(context, [&](Draft& draft) -> Result<void> {
    draft.entry.set_bucket(".");
    value.empty() ? draft.erase(key) : draft.put(record_row(key.key, value));
    return {};
  });
}

std::shared_ptr<void> Importer::expect_extras(const std::vector<std::string>& keys) {
  extras_.insert(keys.begin(), keys.end());
  return {this, [keys](Importer* importer) {
            for (const std::string& key : keys)
              importer->extras_.erase(importer->extras_.find(key));
          }};
}

Task<void> Importer::start(const Context& context) {
  GODWIT_CO_TRY(const OptionalRow record, co_await parts_.catalog.find(context, kAdoption));
  cursor_ = record ? record->value() : "";
  if (cursor_ == kLastCursor) co_return Result<void>();
  listing_ = std::make_unique<PlainListing>(parts_.store, cursor_);
  GODWIT_CO_TRY(const auto pending, co_await parts_.catalog.pending(context));
  for (const format::Location& body : pending) in_use_.insert(body.key());
  co_return Result<void>();
}

Task<void> Importer::adopt(const Context& context) {
  Result<void> adopted = co_await adopt_page(context);
  if (!adopted) listing_ = std::make_unique<PlainListing>(parts_.store, cursor_);
  co_return adopted;
}

void Importer::stop() {
  listing_.reset();
  in_use_.clear();
  adopted_.notify_all();
}

Task<void> Importer::adopt_page(const Context& context) {
  constexpr std::size_t kConcurrentHeads = 16;
  GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing_->next(context));
  const std::string end = page.empty() ? std::string(kLastCursor) : page.back().key;
  const auto complete = [&](std::size_t i) -> Task<void> {
    if (!page[i].etag.empty()) co_return Result<void>();
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, parts_.store, page[i].key));
    if (object) page[i] = row_of(*object);
    co_return Result<void>();
  };
  GODWIT_CO_CHECK(co_await for_each_index(world_, page.size(), kConcurrentHeads, complete));
  if (page.empty()) {
    GODWIT_CO_CHECK(co_await record_omissions(context, listing_->omissions()));
    GODWIT_CO_CHECK(co_await adopt_empty_buckets(context));
  }
  std::vector<format::Row> versions;
  for (const ListEntry& object : page) {
    if (!object.etag.empty() && !in_use_.contains(object.key))
      versions.push_back(version_of(object));
  }
  GODWIT_CO_CHECK(co_await write(context, [&](Draft& draft) -> Result<void> {
    for (const format::Row& version : versions) {
      GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, version.key()));
      if (!history.current()) GODWIT_CHECK(history.put(version));
    }
    draft.put(record_row(kAdoption.key, end));
    return {};
  }));
  cursor_ = end;
  in_use_.erase(in_use_.begin(), in_use_.upper_bound(end));
  if (page.empty()) listing_.reset();
  adopted_.notify_all();
  co_return Result<void>();
}

/// Gives each such bucket the empty object "NAME/", which the installer writes.
Task<void> Importer::adopt_empty_buckets(const Context& context) {
  if (!options_.is_bucket || !parts_.store.capabilities().has_directories) co_return Result<void>();
  const auto listing = parts_.store.list({.depth = Depth::directories});
  while (true) {
    GODWIT_CO_TRY(const std::vector<ListEntry> folders, co_await listing->next(context));
    if (folders.empty()) co_return Result<void>();
    std::vector<format::Row> markers;
    for (const ListEntry& folder : folders) {
      if (!options_.is_bucket(std::string_view(folder.key).substr(0, folder.key.size() - 1)))
        continue;
      const ListEntry marker{
          .key = folder.key, .etag = to_hex(md5({})), .modified = world_.wall_now()};
      markers.emplace_back(version_of(marker)).mutable_body()->clear_adopted_etag();
    }
    GODWIT_CO_CHECK(co_await write(context, [&markers](Draft& draft) -> Result<void> {
      for (const format::Row& marker : markers) {
        GODWIT_TRY(const OptionalRow object, draft.rows.first(format::OBJECT, marker.key(), ""));
        GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, marker.key()));
        if (!object) GODWIT_CHECK(history.put(marker));
      }
      return {};
    }));
  }
}

Task<void> Importer::adopt_early(const Context& context, const std::string& key) {
  if (key <= cursor_) co_return Result<void>();
  // Once the import has succeeded, the key is in the hands of the request.
  GODWIT_CO_CHECK(co_await parts_.installer.inspect(context, key));
  in_use_.insert(key);
  co_return Result<void>();
}

format::Row Importer::version_of(const ListEntry& object) const {
  format::Row row;
  row.set_key(object.key);
  row.set_is_body_optional(true);
  row.mutable_attributes()->set_etag(object.etag);
  row.mutable_attributes()->set_modified(object.modified.time_since_epoch().count());
  row.mutable_body()->set_id(new_body_id(world_, options_.group, object.key));
  row.mutable_body()->set_size(object.size);
  row.mutable_body()->set_adopted_etag(object.etag);
  return row;
}

Task<void> Importer::write(const Context& context, Decision decision) {
  const auto import = [&decision](Draft& draft) {
    draft.entry.set_kind(format::Entry::IMPORT);
    return decision(draft);
  };
  co_return co_await parts_.sequencer.write(context, import);
}

Task<ExternalChange> Importer::review_at_target(const Context& context, const Finding& finding) {
  if (!finding.object) co_return ExternalChange::kept;
  if (parts_.others == nullptr) co_return fail(primary_has_moved());
  const bool is_ours = is_body_id_of(body_id_of(*finding.object), options_.group, finding.key);
  // A dead process may have staged the object for an entry that is still on its way.
  if (is_ours && (!parts_.others->has_caught_up() || may_change(parts_.journal, finding.key)))
    co_return fail(Code::unavailable, "the store has not caught up with the primary");
  format::Row version = version_of(row_of(*finding.object));
  version.mutable_body()->set_id(stranger_id(options_.store, *finding.object));
  format::Row item = review_item(std::move(version));
  item.set_is_leftover(is_leftover(options_.group, finding));
  item.set_is_extra(extras_.contains(finding.key));
  // The earlier objects of a new target are no changes, and neither are godwit's own.
  item.set_awaits_replay(options_.submits_changes && !parts_.journal.notes().is_filling() &&
                         !is_ours);
  if (item.awaits_replay() && !finding.is_uninstalled && !finding.is_missing)
    item.set_replaces(std::string(body_id_in(finding.row)));
  GODWIT_CO_CHECK(co_await parts_.others->add_review_item(context, item));
  co_return ExternalChange::held;
}

Task<ExternalChange> Importer::review(const Context& context, const Finding& finding) {
  const bool is_leading = parts_.sequencer.is_leading();
  // A store that has just been opened may be about to lead again.
  const bool follows = !is_leading && parts_.others != nullptr && parts_.others->has_caught_up();
  if (!finding.object && finding.is_held && !follows) co_return ExternalChange::held;
  if (!is_leading) co_return co_await review_at_target(context, finding);
  const ExternalChange change = finding.object ? ExternalChange::written : options_.on_delete();
  if (change == ExternalChange::kept || change == ExternalChange::held) co_return change;
  OptionalRow version;
  bool is_archived = false;
  if (finding.object) {
    version = version_of(row_of(*finding.object));
    // A dead process may have staged such an object, for a write that has never happened, or the
    // store has been restored. Such an object replaces no version whose body still exists.
    const bool is_stray = (!finding.row || finding.has_spare || parts_.others != nullptr) &&
                          !options_.has_other_writers && finding.key <= cursor_ &&
                          is_body_id_of(body_id_of(*finding.object), options_.group, finding.key);
    const bool is_unadopted = !finding.row && finding.key > cursor_;
    // Whoever can write the store must not be able to forge the content of an encrypted object.
    const bool is_forged = finding.row && finding.row->attributes().user_metadata().contains(
                                              transfer::kEnvelopeMetadata);
    is_archived =
        (finding.is_uninstalled && !is_unadopted) || is_stray || is_forged || finding.is_restored;
  }
  bool is_outdated = false;
  GODWIT_CO_CHECK(co_await write(context, [&](Draft& draft) -> Result<void> {
    // The other program has destroyed the bytes here. The other stores keep theirs, unless the
    // change is an expected overwrite.
    draft.keeps_versions =
        parts_.others != nullptr && (!options_.has_other_writers || !finding.object);
    GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, finding.key));
    is_outdated = body_id_in(history.current()) != body_id_in(finding.row);
    if (is_outdated) return {};
    if (is_archived) {
      format::Row item = review_item(*version);
      item.set_is_leftover(is_leftover(options_.group, finding));
      return put_review_item(draft, std::move(item));
    }
    // A single store has had an adopted object only under its name, so no version can remain.
    const bool is_adopted = finding.row && !finding.row->body().adopted_etag().empty();
    if (is_adopted && !finding.has_spare && parts_.others == nullptr) history.forget_current();
    if (version && parts_.others != nullptr)
      version->set_replaces(std::string(body_id_in(finding.row)));
    GODWIT_CHECK(version ? history.put(*version) : history.remove());
    return {};
  }));
  co_return is_outdated || is_archived ? ExternalChange::none : change;
}

}  // namespace godwit::log
