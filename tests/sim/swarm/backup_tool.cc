#include "sim/swarm/backup_tool.h"

#include <fmt/format.h>

#include <utility>

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

std::string pack_of(std::size_t backup) { return fmt::format("backup/pack{:03}", backup); }

/// A few backups share an index, so that later overwrites do not hide all damage.
std::string index_of(std::size_t backup) { return fmt::format("backup/index{:03}", backup / 4); }

}  // namespace

asio::awaitable<void> BackupTool::run(Duration start, Duration end) {
  std::string primary = cluster_.primary();
  for (MonoTime due(start); due < MonoTime(end);) {
    (co_await world_.sleep_until(world_.mono_now() + 100ms, CancelToken())).value();
    if (std::exchange(primary, cluster_.primary()) != cluster_.primary()) co_await read_latest();
    if (world_.mono_now() < due) continue;
    co_await back_up();
    due = world_.mono_now() + dice_.between(500ms, 3s);
  }
}

asio::awaitable<void> BackupTool::back_up() {
  const std::size_t number = ++backups_;
  const std::string data = fmt::format("data{}{}{}", number, kSized, kPackSize);
  if (!co_await send(Verb::put, pack_of(number), data)) co_return;
  if (!co_await send(Verb::put, index_of(number), fmt::format("names{}", number))) co_return;
  const std::string pruned = std::exchange(live_pack_, pack_of(number));
  if (!pruned.empty()) {
    if (co_await send(Verb::remove, pruned)) world_.mark("a backup is pruned");
  }
}

asio::awaitable<void> BackupTool::read_latest() {
  co_await send(Verb::get, index_of(backups_));
  for (std::size_t age = 0; age < 3 && age < backups_; ++age)
    co_await send(Verb::get, pack_of(backups_ - age));
}

asio::awaitable<void> BackupTool::read_everything() {
  for (const std::string& key : keys_) co_await send(Verb::list_versions, key);
}

/// Sends a request to the primary's node. Returns true if the request succeeds.
asio::awaitable<bool> BackupTool::send(Verb verb, std::string key, std::string content) {
  if (verb == Verb::put) keys_.insert(key);
  const Request request{verb, kDocs, std::move(key), "", std::move(content)};
  const Response response = co_await client_.send(cluster_.node_of(cluster_.primary()), request);
  co_return response.status == Status::ok;
}

}  // namespace godwit::swarm
