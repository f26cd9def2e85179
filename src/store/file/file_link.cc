#include "store/file/file_link.h"

#include <fmt/format.h>

#include "store/escaping/escaped_name.h"
#include "store/file/file_key.h"

namespace godwit::file {
namespace {

/// A version up to this size leaves the history as a copy. That costs no more fsyncs than a link,
/// and the history stays out of the reach of other programs.
constexpr Bytes kMaxCopiedVersion = 256 * kKiB;

Result<bool> is_name_of(const Tree& tree, const std::string& key, const FileStat& file) {
  if (file.links == 1) return false;
  FileStat found;
  const Result<ObjectInfo> object = tree.info(key, &found);
  if (!object && object.error().code() != Code::not_found) return std::unexpected(object.error());
  return object && found.device == file.device && found.inode == file.inode;
}

/// Accounts for the names of the file `source`. Returns true if `key` is one of them already.
Result<bool> find_names(const Tree& tree, File& file, const std::string& key, LinkSource& source) {
  const FileStat& stat = source.stat;
  if (stat.links == 1) return false;
  GODWIT_TRY(const bool is_linked, is_name_of(tree, key, stat));
  const auto attribute = file.attribute(kAttribute);
  if (!attribute && attribute.error().code() != Code::unsupported)
    return std::unexpected(attribute.error());
  const auto records = LinkedRecords::decode(attribute.value_or(std::nullopt).value_or(""));
  if (records && !records->is_edited(stat)) {
    for (const auto& [name, record] : records->of_internal_keys) {
      if (name == source.key || name == key || !check_key(name)) continue;
      GODWIT_TRY(const bool exists, is_name_of(tree, name, stat));
      if (exists) source.others[name] = record;
    }
  }
  std::uint64_t known = 1 + source.others.size();
  if (is_linked) ++known;
  source.has_unknown_names = stat.links != known;
  return is_linked;
}

std::unexpected<Error> needs_copy() {
  return fail(Code::unsupported, "the version needs a file of its own");
}

}  // namespace

bool Linker::applies(std::string_view from, std::string_view to) {
  if (may_be_link(from)) return from != to && (may_be_link(to) || is_user_file(to));
  return is_user_file(from) && may_be_link(to);
}

std::shared_ptr<void> Linker::try_lock(std::uint64_t inode) {
  if (const std::lock_guard lock(mutex_); !busy_.insert(inode).second) return nullptr;
  const auto unlock = [inode](Linker* self) {
    const std::lock_guard lock(self->mutex_);
    self->busy_.erase(inode);
  };
  return {this, unlock};
}

Result<bool> Linker::is_private(const OpenedFile& opened, const LinkSource& source) {
  constexpr std::uint32_t kSetIdBits = 06000;
  const FileStat& file = source.stat;
  if (source.has_unknown_names || (file.permissions.mode & kSetIdBits) != 0) return false;
  if (may_be_link(source.key) && file.size <= kMaxCopiedVersion) return false;
  // A link updates the ctime, which identifies a file that a power loss may have damaged.
  if (opened.trust != Trust::sound) return false;
  if (device_with_links_ != file.device) {
    GODWIT_TRY(const FileSystem system, tree_->disk().file_system(tree_->path_of(source.key)));
    if (!system.has_links_and_holes) return false;
    device_with_links_ = file.device;
  }
  return !opened.file->may_have_writers();
}

Result<PutResult> Linker::link(const CopySource& source, const std::string& key, PutOptions options,
                               Linking linking, std::uint64_t random) {
  GODWIT_ASSERT(applies(source.key, key));
  const Tree& tree = *tree_;
  const auto operation = tree.root().begin_operation();
  // The reserve never refuses to make a version current, because that step follows a delete.
  if (may_be_link(key)) GODWIT_CHECK(tree.options().reserve->take(SpaceUse::deletes, 0));
  GODWIT_TRY(OpenedFile opened, tree.open(source.key));
  if (!source.if_match.empty() && source.if_match != opened.etag()) {
    return fail(Code::precondition_failed, "the source has a different version");
  }
  const std::shared_ptr<void> lock = try_lock(opened.stat.inode);
  if (!lock) return needs_copy();
  if (source.metadata == MetadataFrom::source) options.metadata = opened.metadata();
  LinkSource link{.key = source.key, .stat = opened.stat, .record = std::move(opened.record)};
  if (opened.is_escaped) {
    link.key = escaping::escaped_name(source.key);
    if (link.record) escaping::add_tail(source.key, link.record->metadata);
  }
  GODWIT_TRY(const bool is_linked, find_names(tree, *opened.file, key, link));
  GODWIT_TRY(const bool is_wanted, linking == Linking::always ? true : is_private(opened, link));
  GODWIT_TRY(const FileStat now, opened.file->stat());
  if (!is_wanted || now != link.stat) return needs_copy();
  StagingFile staged;
  staged.disk = &tree.disk();
  staged.file = std::move(opened.file);
  staged.spare_path = tree.own_path(fmt::format("tmp/{:016x}", random));
  staged.link = &link;
  options.modified.reset();
  options.permissions.reset();
  Result<PutResult> stored = tree.commit(staged, key, options);
  if (stored || !is_linked || stored.error().code() == Code::unsupported) return stored;
  // The new record of an existing link is visible at once.
  return fail(std::move(stored).error().with(Outcome::unknown));
}

Result<RecordPlace> describe_link(const Tree& tree, const StagingFile& staged,
                                  const std::string& key, const Record& record) {
  const Records& records = tree.records();
  const LinkSource& source = *staged.link;
  const FileStat& file = source.stat;
  GODWIT_TRY(const bool fits, records.write_linked(*staged.file, source, key, record));
  if (fits) return RecordPlace::attribute;
  if (may_be_link(key)) {
    GODWIT_CHECK(records.write_for_link(key, file, record));
    return RecordPlace::sidecar;
  }
  // Reads of a key trust the attribute, so the version's own record first moves to a sidecar.
  const bool is_intact =
      source.record && source.record->size == file.size && source.record->modified == file.modified;
  GODWIT_TRY(const bool is_linked, is_name_of(tree, key, file));
  if (!is_intact || is_linked || !source.others.empty()) return needs_copy();
  GODWIT_CHECK(records.ensure_sidecar(*staged.file, source.key, file, *source.record));
  GODWIT_CHECK(tree.sync_names(tree.own_path("meta")));
  GODWIT_CHECK(Records::clear_attribute(*staged.file));
  return records.write(*staged.file, key, file, record, /*durable=*/true);
}

}  // namespace godwit::file
