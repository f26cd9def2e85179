#include "store/file/file_tree.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "base/text.h"
#include "store/byte_metadata.h"
#include "store/escaping/escaped_name.h"
#include "store/file/file_beside.h"
#include "store/file/file_key.h"
#include "store/file/file_link.h"
#include "store/permissions.h"

namespace godwit::file {
namespace {

std::unexpected<Error> no_file() {
  return fail(Code::not_found, "there is no such object: the path is not a regular file");
}

/// Returns `path` with the case of each letter in the last component swapped.
std::string with_other_case(std::string path) {
  for (std::size_t i = path.find_last_of('/') + 1; i < path.size(); ++i) {
    const bool letter = (path[i] >= 'a' && path[i] <= 'z') || (path[i] >= 'A' && path[i] <= 'Z');
    if (letter) path[i] = static_cast<char>(path[i] ^ 0x20);
  }
  return path;
}

/// Returns true if two names may be equal ignoring case. Any two non-ASCII bytes count as equal.
bool may_fold(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, [](unsigned char x, unsigned char y) {
    return std::tolower(x) == std::tolower(y) || (x >= 0x80 && y >= 0x80);
  });
}

constexpr const char* kPathConflictHint =
    "remove the conflicting path; sync --delete does so if the path is not in the source";

template <class T>
bool is_missing(const Result<T>& result) {
  return !result && result.error().code() == Code::not_found;
}

/// Maximum attempts to publish a file while other writes create and remove parts of its path.
constexpr int kMaxPublishAttempts = 32;

constexpr std::uint32_t kOwnerBits = 0700;
constexpr std::uint32_t kPermissionBits = 0777;

/// Strips the setuid, setgid and sticky bits, which must not be copied.
Permissions without_setuid(Permissions permissions) {
  permissions.mode &= kPermissionBits;
  return permissions;
}

Links links_of(SymlinkPolicy symlinks) {
  return symlinks == SymlinkPolicy::follow ? Links::follow : Links::refuse;
}

bool may_escape(const Tree& tree, const std::string& key) {
  return tree.options().collisions == OnCollision::escape && !escaping::is_escaped_name(key);
}

/// Returns true if `staged` must be durable when its put returns. `Tree::flush` may miss a file
/// beside its destination, because that call syncs only the root's file system.
bool needs_own_sync(const Tree& tree, const StagingFile& staged) {
  const Fsync fsync = tree.options().fsync;
  if (staged.shares_syncs && staged.described) return false;
  return fsync == Fsync::always ||
         (fsync == Fsync::batch && (staged.is_beside || staged.link != nullptr));
}

/// Returns true if `staged` is a link to the file `existing`.
bool is_same_file(const StagingFile& staged, const Result<FileStat>& existing) {
  return staged.link != nullptr && existing && existing->inode == staged.link->stat.inode &&
         existing->device == staged.link->stat.device;
}

/// Returns true if a regular file has exactly the path `key`.
Result<bool> has_file(const Tree& tree, const std::string& key) {
  const Result<FileStat> found = tree.disk().stat(tree.path_of(key));
  if (is_missing(found)) return false;
  GODWIT_CHECK(found);
  if (found->type != FileType::regular) return false;
  return tree.has_exactly(key);
}

/// Fails with invalid_argument if `key` is a directory or a parent of `key` is not a directory.
Result<void> check_free(const Tree& tree, const std::string& key) {
  const auto existing = tree.disk().stat(tree.path_of(key));
  if (existing && existing->type == FileType::directory) {
    return fail(
        Error(
            Code::invalid_argument,
            fmt::format("a directory has this name: '{}' cannot be both a file and a prefix", key))
            .with(Reason::path_conflict)
            .with_hint(kPathConflictHint));
  }
  for (std::size_t end = key.find('/'); end != std::string::npos; end = key.find('/', end + 1)) {
    const std::string above = key.substr(0, end);
    const auto found = tree.disk().stat(tree.path_of(above));
    if (!found) break;
    if (found->type == FileType::directory) continue;
    return fail(Error(Code::invalid_argument,
                      fmt::format("'{}' is not a directory and cannot contain objects", above))
                    .with(Reason::path_conflict)
                    .with_hint(kPathConflictHint));
  }
  return {};
}

enum class Name : std::uint8_t { free, taken, taken_in_another_case };

/// Searches the parent directory's listing for the last component of `path`.
Result<Name> look_up(Disk& disk, const std::string& path) {
  const Result<std::vector<DirectoryEntry>> entries = disk.list(parent_of(path));
  if (!entries && entries.error().code() == Code::not_found) return Name::free;
  if (!entries) return fail(Error(entries.error()));
  const std::string name = path.substr(path.find_last_of('/') + 1);
  Name found = Name::free;
  for (const DirectoryEntry& entry : *entries) {
    if (entry.name == name) return Name::taken;
    if (may_fold(entry.name, name)) found = Name::taken_in_another_case;
  }
  return found;
}

/// Creates an owner-only directory, then gives the directory the permissions `model`.
Result<void> make_directory_like(Disk& disk, const std::string& path, const Permissions& model) {
  GODWIT_CHECK(disk.make_directory(path, Access::owner_only));
  GODWIT_TRY(const std::unique_ptr<File> made, disk.open(path, OpenMode::read));
  Permissions wanted = model;
  // The owner needs full access to create files in the directory.
  wanted.mode |= kOwnerBits;
  return made->set_permissions(wanted);
}

/// Removes the sidecar metadata file of a replaced or deleted file, once the change is durable.
/// Otherwise a power loss could restore the old file without its metadata.
void forget_record(const Tree& tree, const std::string& key, std::uint64_t inode) {
  if (!tree.records().has_sidecars()) return;
  const bool is_durable = tree.options().fsync != Fsync::batch ||
                          tree.disk().sync_directory(parent_of(tree.path_of(key)));
  if (is_durable) tree.records().forget(key, inode);
}

/// Makes a removal from `directory` durable. If the directory is gone too, syncs the nearest
/// parent.
Result<void> sync_removal(const Tree& tree, std::string directory) {
  if (tree.options().fsync != Fsync::always) return {};
  for (;;) {
    Result<void> synced = tree.disk().sync_directory(directory);
    if (synced) return {};
    if (synced.error().code() != Code::not_found) {
      return fail(std::move(synced).error().with(Outcome::unknown));
    }
    if (directory.size() <= tree.options().root.size()) return {};
    directory = parent_of(directory);
  }
}

}  // namespace

StagingFile::StagingFile(StagingFile&& other) noexcept
    : path(std::exchange(other.path, {})),
      file(std::move(other.file)),
      disk(other.disk),
      spare_path(std::move(other.spare_path)),
      described(other.described),
      synced(other.synced),
      shares_syncs(other.shares_syncs),
      is_beside(other.is_beside),
      model_tree(other.model_tree),
      permissions(other.permissions),
      content(other.content),
      link(other.link),
      is_replacement(other.is_replacement) {}

StagingFile::~StagingFile() {
  if (!path.empty()) (void)disk->remove_file(path);
}

Metadata OpenedFile::metadata() const {
  if (!record) return {};
  Metadata recorded = record->metadata;
  const bool changed = record->size != stat.size || record->modified != stat.modified;
  if (!changed) return recorded;
  for (const char* name : kMetadataOfBytes) recorded.user.erase(name);
  return recorded;
}

ObjectInfo OpenedFile::info(const std::string& key) const {
  ObjectInfo info{key, stat.size, etag(), stat.modified, metadata()};
  info.permissions = stat.permissions;
  return info;
}

Result<std::string> beginning_of(File& file, const FileStat& stat, Bytes max_size) {
  std::string bytes(std::min(max_size, stat.size), '\0');
  GODWIT_TRY(const std::size_t count, file.read_at(0, std::as_writable_bytes(std::span(bytes))));
  GODWIT_TRY(const FileStat now, file.stat());
  if (count == bytes.size() && now.size == stat.size && now.modified == stat.modified) return bytes;
  return fail(
      Error(Code::precondition_failed, "the file changed while it was opened").with(Retry::later));
}

Tree::Tree(Disk& disk, const TreeOptions& options)
    : root_(disk.root(options.root, links_of(options.symlinks))),
      disk_(root_->disk()),
      options_(options),
      records_(disk_, options.root, options.copies),
      unflushed_(disk_, own_path("unflushed"),
                 [this] { return sync_names(own_path("unflushed")); }) {}

std::string Tree::own_path(const std::string& name) const {
  return concatenated({options_.root, "/", kOwnDirectory, "/", name});
}

Result<void> Tree::check_root() const {
  if (options_.root.empty()) return {};
  const Result<FileStat> root = disk_.stat(options_.root);
  if (!root || root->type == FileType::directory) return {};
  return fail(Error(Code::unavailable, options_.root + " is missing or is not a directory")
                  .with_hint("restore the directory"));
}

/// Converts not_found and precondition_failed to unavailable if the root is no longer a directory.
template <class T>
Result<T> Tree::check_root_on_error(Result<T> result) const {
  if (result) return result;
  const Code code = result.error().code();
  if (code == Code::not_found || code == Code::precondition_failed) GODWIT_CHECK(check_root());
  return result;
}

Result<FileStat> Tree::stat(const std::string& key) const {
  GODWIT_TRY(const FileStat found, check_root_on_error(disk_.stat(path_of(key))));
  if (found.type != FileType::regular) return no_file();
  return found;
}

Result<ObjectInfo> Tree::info(const std::string& key, FileStat* file) const {
  const auto operation = root_->begin_operation();
  const std::uint64_t moves = own_names_.moves();
  Result<ObjectInfo> found = read_info(key, file);
  if (is_missing(found) && may_escape(*this, key)) {
    Result<ObjectInfo> escaped = read_info(escaping::escaped_name(key), file);
    if (moves != own_names_.moves()) return info(key, file);
    if (escaped) {
      escaped->key = key;
      escaping::remove_tail(escaped->metadata);
    }
    if (!is_missing(escaped)) return escaped;
  }
  return check_root_on_error(std::move(found));
}

Result<ObjectInfo> Tree::read_info(const std::string& key, FileStat* stat) const {
  const std::string path = path_of(key);
  const std::array<std::string, 1> name = {path.substr(path.find_last_of('/') + 1)};
  GODWIT_TRY(Inspection found, disk_.inspect(parent_of(path), name, kAttribute));
  GODWIT_TRY(const FileFacts facts, std::move(found.entries.front()));
  if (facts.stat.type != FileType::regular) return no_file();
  GODWIT_TRY(const bool exact, has_exactly(key));
  if (!exact)
    return fail(Code::not_found, fmt::format("the existing file differs from '{}' in case", key));
  OpenedFile file;
  file.stat = facts.stat;
  GODWIT_TRY(file.record, records_.read(key, facts.stat, facts.attribute));
  GODWIT_TRY(file.trust, trust(facts.stat, file.record));
  if (stat != nullptr) *stat = facts.stat;
  return file.info(key);
}

Result<OpenedFile> Tree::open(const std::string& key) const {
  const auto operation = root_->begin_operation();
  const std::uint64_t moves = own_names_.moves();
  Result<OpenedFile> opened = open_path(key);
  if (!may_escape(*this, key)) return opened;
  if (opened) {
    GODWIT_TRY(const bool exact, has_exactly(key));
    if (!exact) opened = no_such_object();
  }
  if (!is_missing(opened)) return opened;
  Result<OpenedFile> escaped = open_path(escaping::escaped_name(key));
  if (moves != own_names_.moves()) return open(key);
  if (is_missing(escaped)) return opened;
  if (escaped) escaped->is_escaped = true;
  if (escaped && escaped->record) escaping::remove_tail(escaped->record->metadata);
  return escaped;
}

Result<OpenedFile> Tree::open_path(const std::string& key) const {
  // Check the type first, because opening a device can have side effects.
  GODWIT_CHECK(stat(key));
  OpenedFile opened;
  GODWIT_TRY(opened.file, disk_.open(path_of(key), OpenMode::read));
  GODWIT_TRY(opened.stat, opened.file->stat());
  if (opened.stat.type != FileType::regular) return no_file();
  auto attribute = opened.file->attribute(kAttribute);
  if (!attribute && attribute.error().code() != Code::unsupported) {
    return fail(std::move(attribute).error());
  }
  GODWIT_TRY(opened.record, records_.read(key, opened.stat, attribute.value_or(std::nullopt)));
  GODWIT_TRY(opened.trust, trust(opened.stat, opened.record));
  return opened;
}

Result<Trust> Tree::trust(const FileStat& file, const std::optional<Record>& record) const {
  const bool synced =
      record && record->synced && record->size == file.size && record->modified == file.modified;
  if (synced) return Trust::sound;
  GODWIT_TRY(const bool in_doubt, unflushed_.in_doubt(file));
  return in_doubt ? Trust::in_doubt : Trust::sound;
}

Result<void> Tree::flush() const {
  if (options_.fsync == Fsync::never) return {};
  if (options_.fsync == Fsync::always) {
    const Result<void> synced = disk_.sync_all(options_.root);
    return synced || synced.error().code() == Code::not_found ? Result<void>() : synced;
  }
  return unflushed_.flush(options_.root);
}

Result<StagingFile> Tree::stage(const std::string& key, std::uint64_t random,
                                const Tree* model_tree) const {
  StagingFile staged;
  staged.disk = &disk_;
  staged.model_tree = model_tree;
  staged.spare_path = own_path(fmt::format("tmp/{:016x}", random));
  auto file = unnamed(key, model_tree);
  if (!file && file.error().code() == Code::unsupported) {
    file = disk_.open(staged.spare_path, OpenMode::write_new);
    if (!file && file.error().code() == Code::not_found) {
      GODWIT_CHECK(check_root_on_error(make_directories("", model_tree)));
      GODWIT_CHECK(check_root_on_error(make_staging_directory()));
      file = disk_.open(staged.spare_path, OpenMode::write_new);
    }
    if (file) staged.path = staged.spare_path;
  }
  file = check_root_on_error(std::move(file));
  if (!file) return fail(Error(file.error()));
  staged.file = *std::move(file);
  return staged;
}

/// Creates an O_TMPFILE in the key's directory, so that the file is allocated near its siblings.
/// Uses the root if that directory does not exist yet, so that a failed put leaves no directory.
Result<std::unique_ptr<File>> Tree::unnamed(const std::string& key, const Tree* model_tree) const {
  if (!has_unnamed_) return fail(Code::unsupported, "");
  auto file = disk_.open_unnamed(parent_of(path_of(key)));
  if (!file && file.error().code() == Code::not_found) {
    file = disk_.open_unnamed(path_of(""));
  }
  if (!file && file.error().code() == Code::not_found) {
    GODWIT_CHECK(make_directories("", model_tree));
    file = disk_.open_unnamed(path_of(""));
  }
  if (!file && file.error().code() == Code::unsupported) has_unnamed_ = false;
  return file;
}

Result<void> Tree::make_directories(const std::string& key, const Tree* model_tree) const {
  durable_dirs_.expect_creation(parent_of(path_of(key)));
  if (model_tree == nullptr) return disk_.make_directory(parent_of(path_of(key)), Access::shared);
  for (std::size_t end = 0; end != std::string::npos; end = key.find('/', end + 1)) {
    const std::string directory = key.substr(0, end);
    const std::string path = end == 0 ? parent_of(path_of("")) : path_of(directory);
    if (disk_.stat(path)) continue;
    const Result<FileStat> model = model_tree->disk().stat(model_tree->path_of(directory));
    const bool has_model = model && model->type == FileType::directory;
    GODWIT_CHECK(has_model ? make_directory_like(disk_, path, model->permissions)
                           : disk_.make_directory(path, Access::shared));
  }
  return {};
}

Result<void> Tree::make_staging_directory() const {
  durable_dirs_.expect_creation(own_path("tmp"));
  // Other users must not be able to read files that are still being written.
  GODWIT_CHECK(disk_.make_directory(own_path("tmp"), Access::owner_only));
  learn_case(own_path("tmp"));
  return {};
}

// Detects case-insensitivity from the directory listing, since FUSE inode numbers vary by spelling.
void Tree::learn_case(const std::string& path) const {
  if (case_ != Case::unknown) return;
  const std::string other = with_other_case(path);
  if (path.compare(other) == 0) return;  // the name has no letters to probe with
  if (!disk_.stat(path)) return;
  if (!disk_.stat(other)) {
    case_ = Case::kept;
    return;
  }
  // Both spellings lead to a file. They are different files only if the directory lists both.
  const Result<Name> first = look_up(disk_, path);
  const Result<Name> second = look_up(disk_, other);
  if (!first || !second) return;
  case_ = *first == Name::taken && *second == Name::taken ? Case::kept : Case::folded;
}

Result<bool> Tree::has_exactly(const std::string& key) const {
  for (std::size_t end = key.find('/');; end = key.find('/', end + 1)) {
    const std::string path = path_of(key.substr(0, end));
    learn_case(path);
    if (case_ == Case::kept) return true;
    if (case_ == Case::folded) {
      GODWIT_TRY(const Name found, look_up(disk_, path));
      if (found == Name::taken_in_another_case && disk_.stat(path)) return false;
      // If the file was deleted under a name in different case, the kernel still caches this name
      // for a second. An rmdir, although it fails, invalidates the stale cache entry.
      if (found != Name::taken && disk_.stat(path)) (void)disk_.remove_directory(path);
      if (found != Name::taken) return true;
    }
    if (end == std::string::npos) return true;
  }
}

/// Links an anonymous staging file into the owner-only `.godwit/tmp`.
Result<void> Tree::link_to_staging_directory(StagingFile& staged) const {
  Result<void> linked = disk_.link(*staged.file, staged.spare_path);
  if (!linked && linked.error().code() == Code::not_found) {
    GODWIT_CHECK(make_staging_directory());
    linked = disk_.link(*staged.file, staged.spare_path);
  }
  if (linked) staged.path = staged.spare_path;
  return linked;
}

/// Moves the staging file to `to`. An anonymous file can be linked to an unused name directly, but
/// needs a temporary name to replace an existing file.
Result<void> Tree::move(StagingFile& staged, const std::string& to, OnExisting on_existing) const {
  if (staged.path.empty()) {
    Result<void> linked = disk_.link(*staged.file, to);
    const bool exists = !linked && linked.error().code() == Code::precondition_failed;
    if (!exists || on_existing == OnExisting::fail) return linked;
    GODWIT_CHECK(link_to_staging_directory(staged));
  }
  if (on_existing == OnExisting::replace) {
    const Result<FileStat> existing = disk_.stat(to);
    staged.is_replacement = existing && existing->type == FileType::regular;
    // A rename between two links of one file would leave both.
    if (is_same_file(staged, existing)) return disk_.remove_file(staged.path);
    if (staged.is_replacement) GODWIT_CHECK(prepare_replacement(staged, *existing));
  }
  return disk_.rename(staged.path, to, on_existing);
}

/// Prepares the staging file to replace an existing file: sets permissions and syncs if needed.
Result<void> Tree::prepare_replacement(StagingFile& staged, const FileStat& replaced) const {
  const Permissions& found = replaced.permissions;
  const Permissions wanted =
      without_setuid(staged.permissions ? replacing(found, *staged.permissions) : found);
  GODWIT_TRY(const FileStat now, staged.file->stat());
  const bool changes = wanted != now.permissions;
  if (changes) GODWIT_CHECK(staged.file->set_permissions(wanted));
  // Fsync before replacing a file, or a power loss could destroy both the old and the new content.
  const bool must_sync =
      options_.fsync == Fsync::batch || (changes && options_.fsync == Fsync::always);
  if (must_sync) return staged.file->sync();
  return {};
}

Result<void> Tree::move_into_place(StagingFile& staged, const std::string& key,
                                   OnExisting on_existing) const {
  const std::string to = path_of(key);
  Result<void> moved = move(staged, to, on_existing);
  if (moved) return moved;
  if (moved.error().code() == Code::not_found) {
    GODWIT_CHECK(make_directories(key, staged.model_tree));
  } else if (!remove_empty_tree(to)) {
    return moved;
  }
  return move(staged, to, on_existing);
}

/// Removes a directory that contains only empty directories. Returns true on success.
bool Tree::remove_empty_tree(const std::string& directory) const {
  // Remove nothing if symbolic links are followed, because a link could lead outside the store.
  if (options_.symlinks == SymlinkPolicy::follow) return false;
  const Result<std::vector<DirectoryEntry>> entries = disk_.list(directory);
  if (!entries) return false;
  const bool has_no_files = std::ranges::all_of(*entries, [&](const DirectoryEntry& entry) {
    return entry.type == FileType::directory && remove_empty_tree(directory + "/" + entry.name);
  });
  if (!has_no_files) return false;
  durable_dirs_.forget(directory);
  return disk_.remove_directory(directory).has_value();
}

/// Returns true if a file is on the root's file system, which is the only one that `flush` syncs.
Result<bool> Tree::is_on_root_device(const FileStat& staged) const {
  if (staged.device == device_) return true;
  GODWIT_TRY(const FileStat root, disk_.stat(path_of("")));
  // A remounted or replaced disk may have another device number. Batched writes cannot follow the
  // root to that device, because `flush` would miss the earlier files.
  if (device_ != 0 && device_ != root.device) {
    if (options_.fsync == Fsync::batch)
      return fail(Code::unsupported, options_.root + " was remounted or replaced during the run");
    forget_root();
  }
  device_ = root.device;
  return staged.device == root.device;
}

/// Gives the staging file the path `key`, unless that path collides with another key.
Result<void> Tree::claim_path(StagingFile& staged, const std::string& key,
                              OnExisting on_existing) const {
  std::unique_lock lock(case_mutex_, std::defer_lock);
  if (case_ != Case::kept && may_escape(*this, key)) lock.lock();
  GODWIT_TRY(const bool exact, has_exactly(key));
  if (!exact) {
    return fail(
        Error(
            Code::invalid_argument,
            fmt::format("the file system is case-insensitive: '{}' collides with another key", key))
            .with(Reason::path_conflict)
            .with_hint(kPathConflictHint));
  }
  for (int attempt = 0; attempt < kMaxPublishAttempts; ++attempt) {
    Result<void> moved = move_into_place(staged, key, on_existing);
    if (moved) return moved;
    GODWIT_CHECK(check_free(*this, key));
    if (is_missing(moved)) continue;
    if (moved.error().code() != Code::precondition_failed) return moved;
    // The obstacle is either the key's own file, or a colliding path that has since been removed.
    GODWIT_TRY(const bool exists, has_file(*this, key));
    if (exists) return moved;
  }
  // Never return not_found: a caller that is copying would conclude that the source was deleted.
  return fail(Code::unavailable, parent_of(path_of(key)) + " was removed concurrently");
}

Result<void> Tree::publish(StagingFile& staged, const std::string& key,
                           OnExisting on_existing) const {
  const std::string to = path_of(key);
  GODWIT_CHECK(claim_path(staged, key, on_existing));
  staged.path.clear();
  if (!needs_own_sync(*this, staged)) return {};
  Result<void> synced = sync_names(parent_of(to));
  // The outcome is unknown: readers already see the new file, but a power loss could undo it.
  if (!synced) return fail(std::move(synced).error().with(Outcome::unknown));
  return {};
}

Result<void> Tree::describe(StagingFile& staged, const PutOptions& options, Bytes size) const {
  if (!options.modified) return {};
  const Record record{.metadata = options.metadata,
                      .content_etag = options.content_etag,
                      .size = size,
                      .modified = *options.modified,
                      .synced = staged.synced};
  if (!worth_keeping(record)) return {};
  // If the extended attribute cannot be set, `commit` puts the metadata in a separate file.
  staged.described = staged.file->set_attribute(kAttribute, encode(record)).has_value();
  return staged.file->set_modified(*options.modified);
}

Result<PutResult> Tree::commit(StagingFile& staged, const std::string& key,
                               const PutOptions& options) const {
  const auto operation = root_->begin_operation();
  if (!may_escape(*this, key)) {
    GODWIT_TRY(PutResult stored, commit_path(staged, key, options));
    if (options_.collisions == OnCollision::escape)
      own_names_.place(own_names_.lock(), std::span(&key, 1));
    return stored;
  }
  const std::string name = escaping::escaped_name(key);
  GODWIT_TRY(const bool is_escaped, has_file(*this, name));
  if (!is_escaped) {
    Result<PutResult> stored = commit_path(staged, key, options);
    if (stored || stored.error().reason() != Reason::path_conflict) return stored;
  }
  const OwnNames::Lock lock = own_names_.lock();
  GODWIT_TRY(const bool is_superseded, has_file(*this, key));
  if (is_superseded) {
    GODWIT_CHECK(remove_path(name));
    Result<PutResult> stored = commit_path(staged, key, options);
    if (stored || stored.error().reason() != Reason::path_conflict) return stored;
  }
  PutOptions escaped = options;
  escaping::add_tail(key, escaped.metadata);
  staged.described = false;
  GODWIT_TRY(PutResult stored, commit_path(staged, name, escaped));
  own_names_.place(lock, std::span(&name, 1));  // the collision may have ended
  return stored;
}

Result<PutResult> Tree::commit_path(StagingFile& staged, const std::string& key,
                                    const PutOptions& options) const {
  if (options.condition == Condition::matches) {
    return fail(Code::unsupported, "a file store does not support If-Match on a put");
  }
  const bool durable = needs_own_sync(*this, staged);
  // The record of a link must not vouch for an edit since the source was checked.
  GODWIT_TRY(FileStat stat, staged.link != nullptr ? staged.link->stat : staged.file->stat());
  GODWIT_TRY(const bool is_with_root, is_on_root_device(stat));
  if (!is_with_root && options_.fsync == Fsync::batch && !durable)
    return commit_beside(staged, key, options);
  using Synced = Unflushed::Synced;
  const bool is_batched = options_.fsync == Fsync::batch;
  GODWIT_TRY(Unflushed::Writing writing,
             unflushed_.begin(is_batched ? Synced::by_flush : Synced::by_its_writer, stat.changed));
  stat.modified = options.modified.value_or(stat.modified);
  Record record{.metadata = options.metadata,
                .content_etag = options.content_etag,
                .size = stat.size,
                .modified = stat.modified,
                .synced = staged.synced};
  if (worth_keeping(record) && options.modified) {
    // The record must have the time that the file system keeps, which may be less precise.
    GODWIT_CHECK(staged.file->set_modified(record.modified));
    GODWIT_TRY(const FileStat kept, staged.file->stat());
    staged.described = staged.described && kept.modified == record.modified;
    record.modified = stat.modified = kept.modified;
  }
  RecordPlace place = RecordPlace::attribute;
  if (staged.link != nullptr) {
    GODWIT_TRY(place, describe_link(*this, staged, key, record));
  } else if (worth_keeping(record) && !staged.described) {
    GODWIT_TRY(place, records_.write(*staged.file, key, stat, record, durable));
  }
  if (durable && place == RecordPlace::sidecar) GODWIT_CHECK(sync_names(own_path("meta")));
  if (options.permissions) {
    staged.permissions = without_setuid(*options.permissions);
    const bool changes = *staged.permissions != stat.permissions;
    if (changes) GODWIT_CHECK(staged.file->set_permissions(*staged.permissions));
  }
  // Set the mtime last. On a file system that preserves the order of changes, a file that has its
  // mtime after a power loss then also has its data.
  if (options.modified) GODWIT_CHECK(staged.file->set_modified(*options.modified));
  if (durable) GODWIT_CHECK(staged.file->sync());
  const Result<FileStat> replaced =
      records_.has_sidecars() ? disk_.stat(path_of(key)) : fail(Code::not_found, "");
  const bool exclusive = options.condition == Condition::absent;
  const auto published = publish(staged, key, exclusive ? OnExisting::fail : OnExisting::replace);
  const bool is_unpublished = !published && published.error().outcome() == Outcome::not_applied;
  const bool was_linked = is_same_file(staged, replaced);
  if (is_unpublished && !was_linked) records_.forget(key, stat.inode);
  if (is_unpublished && published.error().code() == Code::unsupported && !staged.is_beside &&
      staged.link == nullptr) {
    writing.unlock();
    return commit_beside(staged, key, options);
  }
  if (!is_unpublished)
    records_.copies().replace(key, record, place,
                              {*staged.file, staged.content, staged.is_replacement});
  GODWIT_CHECK(published);
  if (replaced && !was_linked) forget_record(*this, key, replaced->inode);
  return PutResult{etag_of(stat, &record)};
}

Result<PutResult> append(const Tree& tree, const std::string& key, Bytes offset, ByteSpan bytes) {
  const auto operation = tree.root().begin_operation();
  GODWIT_CHECK(tree.options().reserve->take(space_use_of_file(key), bytes.size()));
  auto opened = tree.disk().open(tree.path_of(key), OpenMode::write_existing);
  if (is_missing(opened)) GODWIT_CHECK(tree.check_root());
  GODWIT_TRY(const auto file, std::move(opened));
  GODWIT_TRY(const FileStat before, file->stat());
  if (before.size < offset)
    return fail(Code::precondition_failed, "the file ends before the offset of the append");
  Result<void> written = file->write_at(offset, bytes);
  if (written && tree.options().fsync != Fsync::never) written = file->sync();
  const Result<FileStat> after = written ? file->stat() : fail(std::move(written).error());
  if (!after) return fail(Error(after.error()).with(Outcome::unknown));
  return PutResult{etag_of(*after, nullptr)};
}

/// Publishes a copy of a file that cannot be moved to the file system of `key`.
Result<PutResult> Tree::commit_beside(StagingFile& staged, const std::string& key,
                                      const PutOptions& options) const {
  for (int attempt = 0; attempt < kMaxPublishAttempts; ++attempt) {
    Result<StagingFile> copy = stage_beside(*this, *staged.file, key, options);
    if (copy) return commit_path(*copy, key, options);
    if (!is_missing(copy)) return std::unexpected(copy.error());
    GODWIT_CHECK(check_free(*this, key));
    const Result<void> made = make_directories(key, staged.model_tree);
    if (!is_missing(made)) GODWIT_CHECK(made);
  }
  return fail(Code::unavailable, parent_of(path_of(key)) + " was removed concurrently");
}

void Tree::forget_root() const {
  case_ = Case::unknown;
  has_unnamed_ = true;
  durable_dirs_.forget_all();
}

Result<void> Tree::remove(const std::string& key) const {
  const auto operation = root_->begin_operation();
  if (may_escape(*this, key)) {
    const std::string name = escaping::escaped_name(key);
    OwnNames::Lock lock = own_names_.lock();
    GODWIT_TRY(const bool is_escaped, has_file(*this, name));
    if (!is_escaped) lock.unlock();
    GODWIT_TRY(const bool is_ordinary, has_file(*this, key));
    // The escaped file goes first, so that a crash cannot uncover a superseded object. If neither
    // file exists, an earlier delete of the escaped file may not be durable yet.
    if (is_escaped || !is_ordinary) GODWIT_CHECK(remove_path(name));
  }
  const std::string object = own_names_.key_in(key);
  GODWIT_CHECK(remove_path(key));
  if (options_.collisions == OnCollision::escape) own_names_.after_removal(key, object);
  return {};
}

Result<void> Tree::remove_path(const std::string& key) const {
  const Result<FileStat> existing = stat(key);
  if (!existing && existing.error().code() == Code::not_found) {
    // The file is already gone, but an earlier delete may not be durable yet, so sync anyway.
    return sync_removal(*this, parent_of(path_of(key)));
  }
  if (!existing) return fail(Error(existing.error()));
  GODWIT_TRY(const bool exact, has_exactly(key));
  // The file found has a name that differs in case, so it is another key. Nothing to delete.
  if (!exact) return {};
  const std::string path = path_of(key);
  const Result<void> removed = disk_.remove_file(path);
  if (!removed && removed.error().code() != Code::not_found) return removed;
  GODWIT_CHECK(sync_removal(*this, parent_of(path)));
  forget_record(*this, key, existing->inode);
  records_.copies().remove(key);
  may_be_link(key) ? keep_folder(parent_of(path)) : own_names_.prune(parent_of(path));
  return {};
}

void Tree::keep_folder(std::string folder) const {
  {
    const std::lock_guard lock(kept_folder_mutex_);
    if (folder == kept_folder_) return;
    std::swap(folder, kept_folder_);
  }
  if (!folder.empty()) own_names_.prune(folder);
}

}  // namespace godwit::file
