#include "store/file/file_own_names.h"

#include <vector>

#include "store/escaping/escaped_name.h"
#include "store/file/file_key.h"
#include "store/file/file_tree.h"
#include "store/objects.h"

namespace godwit::file {
namespace {

/// Maximum number of objects that one delete moves, so that the delete meets its deadline.
constexpr std::size_t kMaxMoves = 10'000;

/// Returns the key of an escaped object, or "" if the key is too long for its name to spell.
std::string key_spelled_by(const std::string& name) {
  const auto key = escaping::parse_escaped_name(name);
  return key && !key->is_truncated ? key->text : "";
}

/// Returns `key` without its last component, or "" for a single component.
std::string folder_above(const std::string& key) {
  return key.contains('/') ? key.substr(0, key.rfind('/')) : "";
}

/// Returns true for a key such as "a/b/", which a directory can represent.
bool is_folder_key(const std::string& key) {
  return key.ends_with('/') && !key.starts_with(kOwnKeys) && check_key(folder_above(key));
}

}  // namespace

void OwnNames::place(const Lock& /*lock*/, std::span<const std::string> names) const {
  const TreeOptions& options = tree_.options();
  // Without an fsync between the link and the removal, a power loss could leave neither name.
  if (options.fsync == Fsync::batch) return;
  std::vector<std::string> linked;
  for (const std::string& name : names) {
    const std::string key = key_spelled_by(name);
    if (is_folder_key(key)) (void)make_folder(key);
    if (check_key(key) && !escaping::is_escaped_name(key) && link(name, key))
      linked.push_back(name);
  }
  if (linked.empty()) return;
  const std::string path = tree_.path_of(key_spelled_by(linked.front()));
  if (options.fsync == Fsync::always && !tree_.sync_names(folder_above(path))) return;
  ++moves_;
  // Only the last removal syncs and prunes the directory.
  for (const std::string& name : std::span(linked).first(linked.size() - 1)) {
    const Result<FileStat> file = tree_.stat(name);
    if (!file || !tree_.disk().remove_file(tree_.path_of(name))) continue;
    tree_.records().forget(name, file->inode);
    tree_.records().copies().remove(name);
  }
  (void)tree_.remove_path(linked.back());
}

Result<void> OwnNames::link(const std::string& name, const std::string& key) const {
  GODWIT_TRY(OpenedFile opened, tree_.open_path(name));
  // A link would update the ctime, which identifies a file that a power loss may have damaged.
  if (opened.trust != Trust::sound || tree_.stat(key)) return fail(Code::precondition_failed, "");
  const Records& records = tree_.records();
  const Record record = opened.record.value_or(Record());
  const bool needs_sidecar =
      opened.record && opened.file->attribute(kAttribute).value_or(std::nullopt) != encode(record);
  if (needs_sidecar) {
    GODWIT_CHECK(records.write_for_link(key, opened.stat, record));
    GODWIT_CHECK(tree_.sync_names(tree_.own_path("meta")));
  }
  StagingFile staged;
  staged.file = std::move(opened.file);
  Result<void> linked = tree_.claim_path(staged, key, OnExisting::fail);
  const RecordPlace original = needs_sidecar ? RecordPlace::sidecar : RecordPlace::attribute;
  if (linked) records.copies().replace(key, record, original, {.file = *staged.file});
  if (!linked && needs_sidecar && !tree_.stat(key)) records.forget(key, opened.stat.inode);
  return linked;
}

Result<void> OwnNames::make_folder(const std::string& key) const {
  const std::string folder = folder_above(key);
  const std::lock_guard lock(tree_.case_mutex_);
  GODWIT_TRY(const bool is_exact, tree_.has_exactly(folder));
  if (!is_exact) return {};
  return tree_.disk().make_directory(tree_.path_of(folder), Access::shared);
}

/// Places the objects in the directory of escaped names `folder`, and in its subdirectories.
void OwnNames::place_all(const Lock& lock, const std::string& folder, std::size_t& budget) const {
  const auto entries = tree_.disk().list(tree_.path_of(folder));
  if (!entries) return;
  std::vector<std::string> names;
  for (const DirectoryEntry& entry : *entries) {
    if (budget == 0) break;
    --budget;
    if (entry.type == FileType::directory) place_all(lock, folder + "/" + entry.name, budget);
    if (entry.type == FileType::regular) names.push_back(folder + "/" + entry.name);
  }
  place(lock, names);
}

std::string OwnNames::key_in(const std::string& name) const {
  if (!escaping::is_escaped_name(name)) return name;
  if (std::string key = key_spelled_by(name); !key.empty()) return key;
  const Result<ObjectInfo> object = tree_.info(name);
  return object ? escaping::key_of_truncated(*object).value_or("") : "";
}

void OwnNames::after_removal(const std::string& name, std::string key) const {
  if (escaping::is_escaped_name(name)) {
    if (!is_folder_key(key) || !tree_.has_exactly(folder_above(key)).value_or(false)) return;
    prune(tree_.path_of(folder_above(key)));
    // A top-level directory is a bucket, which a power loss must not bring back.
    if (!folder_above(key).contains('/') && tree_.options().fsync == Fsync::always)
      std::ignore = tree_.disk().sync_directory(folder_above(tree_.path_of("")));
  }
  const Lock held = lock();
  if (key == name && key.size() < escaping::kMaxSpelledBytes) {
    std::size_t budget = kMaxMoves;
    place_all(held, escaping::escaped_prefix(key + "/"), budget);
    const std::string folder_name = escaping::escaped_name(key + "/");
    if (tree_.disk().stat(tree_.path_of(folder_name))) place(held, std::span(&folder_name, 1));
  }
  // Each directory that has been pruned has freed a path.
  for (key = folder_above(key); !key.empty(); key = folder_above(key)) {
    if (tree_.disk().stat(tree_.path_of(key))) break;
    const std::string escaped = escaping::escaped_name(key);
    place(held, std::span(&escaped, 1));
  }
}

void OwnNames::prune(std::string path) const {
  const TreeOptions& options = tree_.options();
  for (; path.size() > options.root.size(); path = folder_above(path)) {
    const std::string key = key_of_name(path.substr(options.root.size() + 1)) + "/";
    const bool may_be_key = options.collisions == OnCollision::escape && is_folder_key(key);
    if (may_be_key && tree_.disk().stat(tree_.path_of(escaping::escaped_name(key)))) return;
    tree_.durable_dirs_.forget(path);
    if (!tree_.disk().remove_directory(path)) return;
  }
}

}  // namespace godwit::file
