#include "store/file/file_listing.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "store/file/file_key.h"

namespace godwit::file {
namespace {

/// The remaining entries of a directory, in reverse order. Directory names end in '/' so that they
/// sort like the keys under them.
struct Level {
  std::string prefix;              // key prefix: "" or "a/b/"
  std::vector<std::string> names;  // as they appear in keys
  std::uint64_t device = 0;
  std::uint64_t inode = 0;
  WallTime changed{};
  bool may_be_pruned = false;  // false for the first level and for mount points
};

/// Maximum number of files per `Disk::inspect` call.
constexpr std::size_t kLargestBatch = 256;

/// The directory where fsck puts a file system's recovered files. Treated as empty if it is
/// unreadable, and at the top of the store or of a file system.
constexpr std::string_view kLostAndFound = "lost+found/";

/// The blocking directory traversal. Can resume after any entry.
class Walk {
 public:
  Walk(std::shared_ptr<const Tree> tree, ListOptions options)
      : tree_(std::move(tree)), options_(std::move(options)) {
    // Start at the deepest directory that the prefix names.
    const std::size_t slash = options_.prefix.find_last_of('/');
    root_ = slash == std::string::npos ? "" : options_.prefix.substr(0, slash + 1);
  }

  struct LeftOut {
    std::string key;
    std::string what;
  };
  /// Returns the non-object entries (links, devices) found since the last call.
  std::vector<LeftOut> take_left_out() { return std::exchange(left_out_, {}); }
  /// Likewise, for the entries that could not be read.
  std::vector<LeftOut> take_unreadable() { return std::exchange(unreadable_, {}); }

  /// Returns the next page. A failed step can be retried. If a step fails mid-page, returns the
  /// entries found so far, and the next call hits the failure again. Unreadable entries do not
  /// stop the walk (see ListOptions::unreadable).
  Result<std::vector<ListEntry>> next_page() {
    if (!started_) GODWIT_CHECK(begin());
    started_ = true;
    std::vector<ListEntry> page;
    while (!levels_.empty() && page.size() < options_.page_size) {
      const Result<void> stepped = step(page);
      if (stepped) continue;
      if (page.empty()) return fail(Error(stepped.error()));
      break;
    }
    if (page.empty() && first_skip_error_) return fail(Error(*first_skip_error_));
    return page;
  }

 private:
  /// Opens the directory named by the key prefix; if absent, the listing is empty. A missing store
  /// root is an error, unless the store was opened with `missing=empty`.
  Result<void> begin() {
    if (!root_.empty()) {
      const std::string folder = root_.substr(0, root_.size() - 1);
      GODWIT_CHECK(check_key(folder));
      GODWIT_TRY(const bool exact, tree_->has_exactly(folder));
      if (!exact) return {};
      if (options_.depth == Depth::directories) return find_directory(folder);
    }
    const Result<void> entered = enter(root_);
    if (entered || entered.error().code() != Code::not_found) return entered;
    GODWIT_CHECK(tree_->check_root());
    if (tree_->options().missing == MissingRoot::empty) return {};
    const Result<FileStat> root = tree_->disk().stat(tree_->path_of(""));
    if (root) return {};
    return fail(
        Error(root.error())
            .with_hint("check the path, or set missing=empty to treat the directory as empty"));
  }

  /// Makes `folder` the only entry, if that directory exists. Reads no directory.
  Result<void> find_directory(const std::string& folder) {
    const Result<FileStat> found = tree_->disk().stat(tree_->path_of(folder));
    if (!found && found.error().code() == Code::not_found) return {};
    GODWIT_CHECK(found);
    if (found->type == FileType::directory) levels_.push_back({.names = {root_}});
    return {};
  }

  /// Processes the next entries of the deepest directory.
  Result<void> step(std::vector<ListEntry>& page) {
    Level& level = levels_.back();
    if (level.names.empty()) {
      levels_.pop_back();
      return {};
    }
    if (!level.names.back().ends_with('/')) return take_files(level, page);
    const std::string name = std::move(level.names.back());
    level.names.pop_back();
    const std::string key = level.prefix + name;
    if (skip_if_too_long(key)) return {};
    const Result<void> stepped = take_directory(key, page);
    if (stepped) return {};
    if (stepped.error().code() == Code::permission_denied) {
      if (name != kLostAndFound || !is_root_or_mount_point(level))
        record_skipped(key, stepped.error());
      return {};
    }
    const bool is_deleted = stepped.error().code() == Code::not_found;
    const Result<void> outcome = is_deleted ? check_not_replaced(levels_.size()) : stepped;
    if (!outcome) levels_.back().names.push_back(name);
    return outcome;
  }

  /// Returns false if in doubt.
  [[nodiscard]] bool is_root_or_mount_point(const Level& level) const {
    const std::string& prefix = level.prefix;
    if (prefix.empty()) return true;
    const std::string parent = prefix.substr(0, prefix.rfind('/', prefix.size() - 2) + 1);
    const Result<FileStat> above = tree_->disk().stat(tree_->path_of(parent));
    return above && above->device != level.device;
  }

  [[nodiscard]] bool wanted(std::string_view key) const {
    if (options_.depth == Depth::directories) return false;
    if (!options_.end_before.empty() && key >= options_.end_before) return false;
    return key > options_.start_after && key.starts_with(options_.prefix);
  }

  /// Returns true if the directory `key` (ending in '/') can contain keys in the requested range.
  [[nodiscard]] bool may_hold(std::string_view key) const {
    const std::string_view prefix = options_.prefix;
    if (!key.starts_with(prefix) && !prefix.starts_with(key)) return false;
    if (!options_.end_before.empty() && key >= options_.end_before) return false;
    return key > options_.start_after || options_.start_after.starts_with(key);
  }

  /// Checks that the first `levels` directories on the current path are in place, or were pruned.
  /// If not, the disk was unmounted or the tree replaced, and missing files are not deletions.
  Result<void> check_not_replaced(std::size_t levels) const {
    for (const Level& level : std::span(levels_).first(levels)) {
      const std::string path = tree_->path_of(level.prefix);
      const Result<FileStat> now = tree_->disk().stat(path);
      if (!now && now.error().code() != Code::not_found) return fail(Error(now.error()));
      if (now ? is_replaced(level, *now) : !level.may_be_pruned) return replaced(path);
    }
    return {};
  }

  static bool is_same(const Level& level, const FileStat& now) {
    return level.device == now.device && level.inode == now.inode;
  }

  /// A delete prunes empty directories, and the next put creates them with new inodes.
  static bool is_replaced(const Level& level, const FileStat& now) {
    const bool is_recreated =
        level.may_be_pruned && level.device == now.device && now.changed >= level.changed;
    return !is_same(level, now) && !is_recreated;
  }

  static std::unexpected<Error> replaced(const std::string& path) {
    return fail(Error(Code::unavailable, path + " was replaced or unmounted during the listing")
                    .with(Retry::never));
  }

  Result<void> take_files(Level& level, std::vector<ListEntry>& page) {
    std::vector<std::string> names;
    const std::size_t limit = std::min(kLargestBatch, options_.page_size - page.size());
    for (auto name = level.names.rbegin();
         name != level.names.rend() && names.size() < limit && !name->ends_with('/'); ++name) {
      names.push_back(name_of_key(*name));
    }
    const std::string path = tree_->path_of(level.prefix);
    Result<Inspection> found = tree_->disk().inspect(path, names, kAttribute);
    if (!found && found.error().code() == Code::not_found) {
      GODWIT_CHECK(check_not_replaced(levels_.size() - 1));
      level.names.clear();
      return {};
    }
    if (!found && found.error().code() == Code::permission_denied) {
      if (level.prefix.empty()) return fail(Error(found.error()));
      record_skipped(level.prefix, found.error());
      level.names.clear();
      return {};
    }
    if (!found) return fail(Error(found.error()));
    if (is_replaced(level, found->directory)) return replaced(path);
    for (std::size_t i = 0; i < names.size(); ++i) {
      GODWIT_CHECK(take(level.prefix + level.names.back(), found->entries[i], page));
      level.names.pop_back();
    }
    return {};
  }

  Result<void> take(const std::string& key, const Result<FileFacts>& facts,
                    std::vector<ListEntry>& page) {
    // The file was removed after the directory was read.
    if (!facts && facts.error().code() == Code::not_found) return {};
    if (!facts && facts.error().code() == Code::permission_denied) {
      record_skipped(key, facts.error());
      return {};
    }
    if (!facts) return fail(Error(facts.error()));
    if (facts->stat.type != FileType::regular || skip_if_too_long(key)) return {};
    ListEntry entry{.key = key, .size = facts->stat.size, .modified = facts->stat.modified};
    entry.changed = facts->stat.changed;
    // Unreadable metadata does not fail the listing. Reading the object reports the error.
    const auto record =
        tree_->records().read(key, facts->stat, facts->attribute).value_or(std::nullopt);
    GODWIT_TRY(const Trust trust, tree_->trust(facts->stat, record));
    entry.etag = etag_of(facts->stat, record ? &*record : nullptr, trust);
    page.push_back(std::move(entry));
    return {};
  }

  void record_skipped(const std::string& key, const Error& why) {
    if (options_.unreadable) {
      unreadable_.push_back({key, key_of_name(why.message())});  // the message has a path
    } else if (!first_skip_error_) {
      first_skip_error_ = why;
    }
  }

  /// Skips a file or a directory if its path is too long for a key. Returns true in that case.
  bool skip_if_too_long(const std::string& key) {
    if (key.size() <= kLongestKey) return false;
    record_skipped(key, Error(Code::invalid_argument,
                              "the key would exceed 1024 bytes: " + tree_->path_of(key)));
    return true;
  }

  Result<void> take_directory(const std::string& key, std::vector<ListEntry>& page) {
    const bool is_common_prefix = options_.depth == Depth::level && key.size() > root_.size() &&
                                  key.starts_with(options_.prefix);
    if (!is_common_prefix && options_.depth != Depth::directories) return enter(key);
    if (key <= options_.start_after) return {};
    page.push_back({.key = key, .is_prefix = true});
    return {};
  }

  Result<void> enter(const std::string& prefix) {
    const std::string path = tree_->path_of(prefix);
    GODWIT_TRY(const FileStat stat, tree_->disk().stat(path));
    Level level{.prefix = prefix, .device = stat.device, .inode = stat.inode};
    level.changed = stat.changed;
    level.may_be_pruned = !levels_.empty() && levels_.back().device == stat.device;
    const bool loop =
        std::ranges::any_of(levels_, [&stat](const Level& above) { return is_same(above, stat); });
    if (loop) return fail(Code::invalid_argument, path + ": symbolic links form a loop");
    GODWIT_TRY(const std::vector<DirectoryEntry> entries, tree_->disk().list(path));
    std::vector<LeftOut> left_out;
    for (const DirectoryEntry& entry : entries) {
      if (prefix.empty() && entry.name == kOwnDirectory) continue;
      if (entry.name.starts_with(kStagingPrefix)) continue;
      const std::string name = key_of_name(entry.name);
      const std::string key = prefix + name;
      GODWIT_TRY(const FileType type, type_of(key, entry));
      if (type == FileType::directory && may_hold(key + "/")) level.names.push_back(name + "/");
      if (type == FileType::regular && wanted(key)) level.names.push_back(name);
      const bool is_reported = options_.left_out && (wanted(key) || may_hold(key + "/"));
      if (type == FileType::other && is_reported) left_out.push_back({key, name_of(entry.type)});
    }
    std::ranges::move(left_out, std::back_inserter(left_out_));
    std::ranges::sort(level.names, std::greater<>());
    levels_.push_back(std::move(level));
    return {};
  }

  static std::string name_of(FileType type) {
    return type == FileType::symlink ? "a symbolic link" : "a device, a socket or a pipe";
  }

  /// Returns the entry's type under the symlink policy. Sockets, devices and FIFOs are never
  /// opened.
  Result<FileType> type_of(const std::string& key, const DirectoryEntry& entry) const {
    if (entry.type != FileType::symlink) return entry.type;
    const std::string path = tree_->path_of(key);
    switch (tree_->options().symlinks) {
      case SymlinkPolicy::skip: return FileType::other;
      case SymlinkPolicy::error:
        return fail(Error(Code::invalid_argument, path + " is a symbolic link")
                        .with_hint("set symlinks=skip or symlinks=follow in the URL"));
      case SymlinkPolicy::follow: break;
    }
    const auto target = tree_->disk().stat(path);
    // A dangling link is not an object.
    return target ? target->type : FileType::other;
  }

  std::shared_ptr<const Tree> tree_;
  ListOptions options_;
  std::string root_;
  bool started_ = false;
  std::vector<Level> levels_;
  std::vector<LeftOut> left_out_;
  std::vector<LeftOut> unreadable_;
  std::optional<Error> first_skip_error_;  // first error for a skipped entry
};

class FileListing final : public Listing {
 public:
  FileListing(Bulkhead threads, std::shared_ptr<const Tree> tree, const ListOptions& options,
              Where where)
      : threads_(std::move(threads)),
        left_out_(options.left_out),
        unreadable_(options.unreadable),
        walk_(std::make_shared<Walk>(std::move(tree), options)),
        where_(std::move(where)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_CHECK(context.check());
    auto work = [walk = walk_, next = next_page_]() -> Result<void> {
      if (!*next) *next = walk->next_page();
      return {};
    };
    // The name keeps a retry from sharing the walk with an abandoned job. No key has such a name.
    BlockingCall call{.names = {fmt::format("\xfe{}", fmt::ptr(walk_.get()))}};
    Result<void> done = co_await threads_.run(context, std::move(call), std::move(work));
    if (!done) co_return fail(std::move(done).error().at(where_));
    Page page = *std::exchange(*next_page_, std::nullopt);
    for (const auto& [key, what] : walk_->take_left_out()) left_out_(key, what);
    for (const auto& [key, why] : walk_->take_unreadable()) unreadable_(key, why);
    if (!page) co_return fail(std::move(page).error().at(where_));
    co_return page;
  }

 private:
  using Page = Result<std::vector<ListEntry>>;

  Bulkhead threads_;
  /// Keeps the result of an abandoned job for the next call, so that no page is skipped.
  std::shared_ptr<std::optional<Page>> next_page_ = std::make_shared<std::optional<Page>>();
  std::function<void(const std::string& key, std::string_view what)> left_out_;
  std::function<void(const std::string& key, std::string_view why)> unreadable_;
  std::shared_ptr<Walk> walk_;
  Where where_;
};

}  // namespace

std::unique_ptr<Listing> list_tree(Bulkhead threads, std::shared_ptr<const Tree> tree,
                                   const ListOptions& options, Where where) {
  return std::make_unique<FileListing>(std::move(threads), std::move(tree), options,
                                       std::move(where));
}

}  // namespace godwit::file
