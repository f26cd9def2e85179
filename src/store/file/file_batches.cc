#include "store/file/file_batches.h"

#include <map>

#include "store/file/file_key.h"
#include "store/traffic.h"

namespace godwit::file {
namespace {

using Puts = std::vector<std::shared_ptr<const SmallPut>>;
/// An absent result leaves the put to its caller.
using Results = std::vector<std::optional<Result<PutResult>>>;

/// Fewer puts do not justify a `syncfs`, and share only the syncs of their folders.
constexpr std::size_t kMinLargeBatchSize = 8;
constexpr std::size_t kMaxBatchSize = 64;
constexpr Duration kGatherTime = std::chrono::milliseconds(1);
constexpr Duration kSlowBatch = std::chrono::seconds(1);
constexpr Duration kPause = std::chrono::minutes(1);

Result<StagingFile> stage_small(const Tree& tree, const SmallPut& put) {
  GODWIT_CHECK(tree.options().reserve->take(space_use_of_file(put.key), put.bytes.size()));
  GODWIT_TRY(StagingFile staged, tree.stage(put.key, put.random));
  GODWIT_CHECK(staged.file->write_at(0, as_bytes(put.bytes)));
  staged.content = as_bytes(put.bytes);
  return staged;
}

/// Writes the metadata of a complete staging file, and makes `commit` omit its syncs. Returns false
/// if the file needs its own syncs.
bool share_syncs(const Tree& tree, const FileStat& root, StagingFile& staged,
                 const PutOptions& options) {
  // A sidecar may go only after the sync of its file's replacement.
  if (options.modified || options.permissions || tree.records().has_sidecars()) return false;
  const Result<FileStat> stat = staged.file->stat();
  if (!stat || stat->device != root.device) return false;
  const Record record{options.metadata, options.content_etag, stat->size, stat->modified};
  staged.described = staged.file->set_attribute(kAttribute, encode(record)).has_value();
  return staged.shares_syncs = staged.described;
}

Results write_together(const Tree& tree, const Puts& puts) {
  Results results(puts.size());
  const bool is_large = puts.size() >= kMinLargeBatchSize;
  const Result<FileSystem> system = tree.disk().file_system(tree.path_of(""));
  const Result<FileStat> root = tree.disk().stat(tree.path_of(""));
  if (!system || !root || (is_large && !system->has_sync_all)) return results;
  std::vector<std::optional<StagingFile>> files(puts.size());
  for (std::size_t i = 0; i < puts.size(); ++i) {
    const auto operation = tree.root().begin_operation();
    Result<StagingFile> staged = stage_small(tree, *puts[i]);
    if (staged && share_syncs(tree, *root, *staged, puts[i]->options) &&
        (is_large || staged->file->sync()))
      files[i].emplace(*std::move(staged));
  }
  if (is_large && !tree.flush()) return results;
  std::map<std::string, std::vector<std::size_t>> by_folder;  // "" stands for all folders
  for (std::size_t i = 0; i < puts.size(); ++i) {
    if (files[i]) results[i] = tree.commit(*files[i], puts[i]->key, puts[i]->options);
    if (results[i] && *results[i])
      by_folder[is_large ? "" : parent_of(tree.path_of(puts[i]->key))].push_back(i);
  }
  for (const auto& [folder, written] : by_folder) {
    const Result<void> synced = is_large ? tree.flush() : tree.sync_names(folder);
    if (synced) continue;
    for (const std::size_t i : written)
      results[i] = fail(Error(synced.error()).with(Outcome::unknown));
  }
  return results;
}

}  // namespace

Result<PutResult> write_small(const Tree& tree, const SmallPut& put) {
  const auto operation = tree.root().begin_operation();
  GODWIT_TRY(StagingFile staged, stage_small(tree, put));
  return tree.commit(staged, put.key, put.options);
}

Task<PutResult> PutBatches::put(const Context& context, SmallPut put) {
  Waiter waiter{std::make_shared<const SmallPut>(std::move(put))};
  waiter.runs_alone = tree_->options().fsync != Fsync::always || world_.mono_now() < paused_until_;
  if (!waiter.runs_alone) waiting_.push_back(&waiter);
  while (!waiter.result && !waiter.runs_alone) {
    if (is_running_) {
      co_await ended_.wait();
    } else {
      co_await run_batch(context);
    }
  }
  if (waiter.result) co_return *std::move(waiter.result);
  auto work = [tree = tree_, own = waiter.put] { return write_small(*tree, *own); };
  co_return co_await threads_.run(context, change_of(waiter.put->key), std::move(work));
}

asio::awaitable<void> PutBatches::run_batch(const Context& context) {
  is_running_ = true;
  if (waiting_.size() < kMaxBatchSize) std::ignore = co_await context.sleep(kGatherTime);
  const auto end = waiting_.begin() + std::min(std::ssize(waiting_), std::ptrdiff_t{kMaxBatchSize});
  const std::vector<Waiter*> batch(waiting_.begin(), end);
  waiting_.erase(waiting_.begin(), end);

  Result<Results> results = Results(batch.size());
  if (batch.size() > 1) {
    Puts puts;
    BlockingCall call{.traffic = Traffic::writes, .if_abandoned = Outcome::unknown};
    for (const Waiter* const waiter : batch)
      call.names.push_back(puts.emplace_back(waiter->put)->key);
    auto work = [tree = tree_, puts = std::move(puts)] {
      return Result<Results>(write_together(*tree, puts));
    };
    const MonoTime begun = world_.mono_now();
    results = co_await threads_.run(context, std::move(call), std::move(work));
    const bool is_useless =
        results && std::ranges::none_of(*results, &Results::value_type::has_value);
    if (is_useless || world_.mono_now() - begun > kSlowBatch)
      paused_until_ = world_.mono_now() + kPause;
  }
  for (std::size_t i = 0; i < batch.size(); ++i) {
    batch[i]->result = results ? std::move((*results)[i]) : fail(results.error());
    batch[i]->runs_alone = !batch[i]->result;
  }
  is_running_ = false;
  ended_.notify_all();
}

}  // namespace godwit::file
