#include "replica/format/cut_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/crc.h"
#include "catalog/packed_clock.h"
#include "replica/format/upload_state.h"

namespace godwit::replica {
namespace {

/// Returns true if another program wrote `version`. godwit records a CRC or a label of its own.
bool is_external_version(const catalog::Version& version) {
  const catalog::SharedContent& content = version.content;
  return content && !content->is_rebuilt && !content->crc && content->label.empty();
}

/// Returns the fields of a HeldChange that are packed as they are.
auto plain_fields(auto& change) {
  auto& [type, cache_control, disposition, encoding, language, expires, storage_class, user, tags] =
      change.metadata;
  return std::tie(change.offer.key, change.primary, change.epoch, change.changes_store, change.body,
                  type, cache_control, disposition, encoding, language, expires, storage_class,
                  user, tags, change.modified, change.staged_etag, change.hole_cause);
}

}  // namespace

std::string body_key(std::string_view folder, const catalog::Dot& write) {
  return fmt::format("{}{}.{}", folder, write.replica, write.counter);
}

std::string HeldChange::encode() const {
  const std::string row = catalog::encode(catalog::Entry{.record = offer.record,
                                                         .position = offer.position,
                                                         .stored = offer.stored,
                                                         .own = offer.own});
  return std::apply([&](const auto&... fields) { return pack(row, fields...); },
                    plain_fields(*this));
}

Result<HeldChange> HeldChange::decode(std::string_view text) {
  HeldChange change;
  std::string row;
  const auto read = [&](auto&... fields) { return unpack(text, row, fields...); };
  if (!std::apply(read, plain_fields(change)))
    return fail(Code::corrupted, "a change of a cut is malformed");
  GODWIT_TRY(catalog::Entry entry, catalog::decode_entry(row));
  change.offer.record = std::move(entry.record);
  change.offer.position = entry.position;
  change.offer.own = entry.own;
  change.offer.stored = std::move(entry.stored);
  return change;
}

std::string CutRecord::encode() const {
  const std::string fields = pack(group, timeline, is_torn, changes, segments);
  return pack(fields, crc32c(as_bytes(fields)));
}

Result<CutRecord> CutRecord::decode(std::string_view text) {
  CutRecord record;
  std::string fields;
  std::uint32_t crc = 0;
  const bool is_valid = unpack(text, fields, crc) && crc == crc32c(as_bytes(fields)) &&
                        unpack(fields, record.group, record.timeline, record.is_torn,
                               record.changes, record.segments);
  if (!is_valid) return fail(Code::corrupted, "the record of a cut is damaged");
  return record;
}

bool overtakes_cuts(const catalog::FeedEntry& change) {
  if (is_upload_state(change.key) || change.key.starts_with(".godwit/system/keys/")) return true;
  if (catalog::is_add_only(change.key)) return true;
  return !change.own && catalog::kind_of(change.key).is_user_data &&
         std::ranges::any_of(change.record.versions, is_external_version);
}

bool is_ahead_of(const catalog::Timeline& timeline, std::string_view key,
                 const catalog::Version& version) {
  const catalog::KeyKind& kind = catalog::kind_of(key);
  const bool may_be_ahead =
      kind.is_in_history || (kind.is_user_data && !is_external_version(version));
  return may_be_ahead && !timeline.includes(version.dot);
}

}  // namespace godwit::replica
