#include "daemon/resources/empty_folders.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "store/escaping/escaped_name.h"
#include "store/file/file_folders.h"

namespace godwit::daemon {
namespace {

constexpr Duration kFirstFolderPause = std::chrono::milliseconds(50);
constexpr Duration kFolderPause = std::chrono::seconds(2);
/// Reading a large root may take a twentieth of the time, but the pause has a limit.
constexpr int kFolderPausePerWork = 20;
constexpr Duration kMaxFolderPause = std::chrono::minutes(15);
constexpr Duration kFirstBucketsTimeout = std::chrono::seconds(5);
constexpr const char* kFolderRequestId = "empty-folder";

}  // namespace

/// The root directory of a store. All calls block, and run one at a time.
class EmptyFolders::Root {
 public:
  Root(Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

  /// Returns the top-level directories that have a bucket's name, but no file and no marker.
  /// Returns none if the root is unreadable, which the store's health check reports.
  std::vector<std::string> empty_folders() {
    const Result<FileStat> now = disk_.stat(path_);
    if (!now) return {};
    // Read twice, because a second change within the clock's resolution leaves the same time.
    if (std::exchange(seen_, *now) != *now) reads_left_ = 2;
    if (reads_left_ > 0) {
      const Result<std::vector<DirectoryEntry>> entries = disk_.list(path_);
      if (!entries) return {};
      --reads_left_;
      std::set<std::string> names;
      for (const DirectoryEntry& entry : *entries) {
        if (entry.type == FileType::directory && objects::check_new_bucket_name(entry.name))
          names.insert(entry.name);
      }
      std::erase_if(used_, [&](const std::string& name) { return !names.contains(name); });
      empty_.assign(names.begin(), names.end());
    }
    std::erase_if(empty_, [this](const std::string& name) { return !is_empty(name); });
    return empty_;
  }

  bool is_empty(const std::string& name) {
    if (used_.contains(name)) return false;
    if (disk_.stat(path_ + '/' + escaping::escaped_name(name + '/'))) return false;
    if (!file::innermost_empty_directories(disk_, path_ + '/' + name).empty()) return true;
    used_.insert(name);
    return false;
  }

 private:
  Disk& disk_;
  const std::string path_;
  FileStat seen_;
  int reads_left_ = 0;
  std::vector<std::string> empty_;
  std::set<std::string> used_;  ///< have files, and may be expensive to read again
};

EmptyFolders::EmptyFolders(objects::Registry& registry,
                           const std::map<std::string, StoreSpec>& stores, Shard shard)
    : registry_(registry),
      group_(registry.groups().at(registry.config().new_buckets_in)),
      shard_(shard),
      threads_(registry.world()),
      tasks_(registry.world().executor()) {
  for (const auto& [name, spec] : stores) {
    if (spec.scheme != "file") continue;
    ++unfinished_;
    tasks_.spawn(watch(name, spec.prefix));
  }
}

asio::awaitable<void> EmptyFolders::wait_for_first_buckets() {
  const Context limited = group_.context.with_timeout(kFirstBucketsTimeout);
  // After a timeout, the buckets appear later.
  std::ignore = co_await finished_.wait_until(limited, [this] { return unfinished_ == 0; });
}

asio::awaitable<void> EmptyFolders::watch(std::string store, std::string path) {
  World& world = registry_.world();
  const auto root = std::make_shared<Root>(world.disk(), std::move(path));
  bool is_first = true;
  for (Duration pause = kFirstFolderPause;; pause = std::min(2 * pause, kFolderPause)) {
    const MonoTime begun = world.mono_now();
    auto read = [root] { return Result<std::vector<std::string>>(root->empty_folders()); };
    Result<std::vector<std::string>> names;
    if (group_.replicas->local_view().is_writer())
      names = co_await threads_.run(group_.context, BlockingCall(), std::move(read));
    const Duration work = world.mono_now() - begun;
    if (!group_.context.check()) co_return;
    bool is_done = false;
    if (names) is_done = co_await create_buckets(store, *std::move(names), root);
    if (is_done && std::exchange(is_first, false)) {
      --unfinished_;
      finished_.notify_all();
    }
    const Duration rest = std::clamp(kFolderPausePerWork * work, pause, kMaxFolderPause);
    if (!co_await group_.context.sleep(is_first ? pause : rest)) co_return;
  }
}

/// Returns false if a bucket could not be created yet.
asio::awaitable<bool> EmptyFolders::create_buckets(const std::string& store,
                                                   std::vector<std::string> names,
                                                   std::shared_ptr<Root> root) {
  const objects::Config& config = registry_.config();
  std::erase_if(names, [&](const std::string& name) {
    return config.shard_of(name, shard_.count) != shard_.index || config.buckets.contains(name) ||
           registry_.buckets().location_of(name).group != config.new_buckets_in;
  });
  if (names.empty()) co_return true;
  if (group_.has_primary && group_.replicas->status().primary != store) co_return true;
  // An incomplete store may lack the record of a bucket that exists.
  if (!group_.replicas->local_view().check_complete()) co_return false;
  bool is_done = true;
  for (const std::string& name : names) {
    const Result<void> created = co_await create_bucket(name, root);
    group_.failures->report({"create the bucket of an empty folder", store}, created);
    is_done = is_done && created.has_value();
  }
  co_return is_done;
}

Task<void> EmptyFolders::create_bucket(const std::string& name, std::shared_ptr<Root> root) {
  objects::Buckets& buckets = registry_.buckets();
  const std::string id = kFolderRequestId;
  const objects::S3Result<objects::Bucket> found = co_await buckets.find(name, id);
  if (found) co_return Result<void>();
  if (found.error().code != objects::kNoSuchBucket) co_return fail(found.error().to_error());
  // A client may have deleted the bucket since the directory was read.
  auto check = [root, name] { return Result<bool>(root->is_empty(name)); };
  GODWIT_CO_TRY(const bool is_empty,
                co_await threads_.run(group_.context, BlockingCall(), std::move(check)));
  if (!is_empty) co_return Result<void>();
  const objects::S3Result<void> created = co_await buckets.create(name, id);
  if (created || created.error().code == objects::kBucketExists) co_return Result<void>();
  co_return fail(created.error().to_error());
}

}  // namespace godwit::daemon
