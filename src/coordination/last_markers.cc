#include "coordination/last_markers.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/bytes.h"
#include "coordination/checked_text.h"
#include "world/disk.h"
#include "world/world.h"

namespace godwit {
namespace {

using Json = nlohmann::json;

constexpr TextKind kMarkersFile{.name = "godwit-markers", .format = 1};
constexpr Bytes kMaxMarkersFileSize = kMiB;

std::string markers_path(const std::string& directory, const std::string& group) {
  return fmt::format("{}/markers-{}", directory, group);
}

struct MarkersFile {
  std::string directory_name;
  bool is_closed = false;
  std::map<std::string, LastMarker> stores;
};

Result<MarkersFile> parse(std::string_view text) {
  GODWIT_TRY(const std::string_view body, check_text(kMarkersFile, text));
  try {
    const Json json = Json::parse(body);
    MarkersFile file{.directory_name = json.at("directory").get<std::string>(),
                     .is_closed = json.at("ended").get<bool>()};
    for (const auto& [name, store] : json.at("stores").items()) {
      file.stores[name] = {.location = store.at("place").get<std::string>(),
                           .confirmed = store.at("shown").get<std::uint64_t>(),
                           .sent = store.at("sent").get<std::uint64_t>()};
    }
    return file;
  } catch (const Json::exception& error) {
    return fail(Code::corrupted, error.what());
  }
}

}  // namespace

Continuity continuity_of(const std::optional<LastMarker>& recorded,
                         const std::optional<std::uint64_t>& number) {
  if (!recorded || recorded->confirmed == 0) return Continuity::unknown;
  if (!number || *number < recorded->confirmed) return Continuity::rolled_back;
  return *number > recorded->sent ? Continuity::ahead : Continuity::same;
}

LastMarkers::LastMarkers(World& world, Options options)
    : world_(world),
      options_(std::move(options)),
      path_(markers_path(options_.directory, options_.group)),
      marking_(world),
      save_ended_(world.executor()) {}

Task<std::unique_ptr<LastMarkers>> LastMarkers::open(World& world, Options options) {
  std::unique_ptr<LastMarkers> markers(new LastMarkers(world, std::move(options)));
  GODWIT_CO_CHECK(co_await markers->load());
  co_return markers;
}

Task<bool> LastMarkers::exist(World& world, const std::string& directory,
                              const std::string& group) {
  auto work = [&disk = world.disk(), path = markers_path(directory, group)] {
    return read_file_if_there(disk, path, kMaxMarkersFileSize);
  };
  GODWIT_CO_TRY(const auto text, co_await run_blocking(world, std::move(work)));
  co_return text.has_value();
}

Task<void> LastMarkers::load() {
  struct Found {
    std::string directory_name;
    std::optional<std::string> text;
  };
  auto work = [this]() -> Result<Found> {
    Disk& disk = world_.disk();
    Found found;
    const std::string directory = options_.directory.empty() ? "/" : options_.directory;
    GODWIT_CHECK(disk.make_directory(directory, Access::owner_only));
    GODWIT_TRY(found.directory_name, disk.root(directory, Links::follow)->name());
    GODWIT_TRY(found.text, read_file_if_there(disk, path_, kMaxMarkersFileSize));
    return found;
  };
  GODWIT_CO_TRY(Found found, co_await run_blocking(world_, std::move(work)));
  directory_name_ = std::move(found.directory_name);
  if (!found.text) co_return Result<void>();
  auto file = parse(*found.text);
  if (!file) {
    co_return fail(std::move(file)
                       .error()
                       .with_hint("move the file away; all targets will then be compared")
                       .with_context(path_));
  }
  is_copy_ = file->directory_name != directory_name_ && !file->is_closed;
  if (is_copy_) co_return Result<void>();
  stores_ = std::move(file->stores);
  for (const auto& [name, marker] : stores_) {
    if (marker.confirmed != marker.sent) mark_in_doubt(name);
  }
  co_return co_await save();
}

std::optional<LastMarker> LastMarkers::of(const std::string& store) const {
  const auto found = stores_.find(store);
  return found == stores_.end() ? std::nullopt : std::optional(found->second);
}

void LastMarkers::keep_elsewhere(const std::string& store, const LastMarker& known, Save save) {
  is_copy_ = false;
  stores_[store] = known;
  elsewhere_[store] = std::move(save);
  if (known.confirmed != known.sent) mark_in_doubt(store);
}

Task<void> LastMarkers::mark(NextMarker next) {
  const std::string& store = next.store;
  const Context unlimited(world_);
  GODWIT_CO_TRY(const KeyLocks::Held lock, co_await marking_.acquire(unlimited, store));
  const std::uint64_t number = std::max(stores_[store].sent, next.above) + 1;
  stores_[store].sent = number;
  GODWIT_CO_CHECK(co_await save(store));
  auto location = co_await next.put(number);
  if (!location && location.error().outcome() != Outcome::not_applied) mark_in_doubt(store);
  if (!location) co_return std::unexpected(std::move(location).error());
  const auto found = stores_.find(store);
  if (found == stores_.end()) co_return Result<void>();  // the store was removed concurrently
  GODWIT_ASSERT(found->second.sent == number);
  found->second.location = *std::move(location);
  std::uint64_t& confirmed = found->second.confirmed;
  confirmed = has_late_write(store) ? std::max<std::uint64_t>(confirmed, 1) : number;
  co_return co_await save(store);
}

/// Records that a PUT of the store's rollback-detection marker object has an unknown outcome.
void LastMarkers::mark_in_doubt(const std::string& store) {
  in_doubt_until_[store] = world_.mono_now() + options_.late_write_window;
}

/// Returns true if a delayed PUT of an older marker object may still overwrite the latest one.
bool LastMarkers::has_late_write(const std::string& store) const {
  const auto found = in_doubt_until_.find(store);
  return found != in_doubt_until_.end() && found->second > world_.mono_now();
}

Task<void> LastMarkers::move(const std::string& store, std::string location) {
  stores_[store].location = std::move(location);
  co_return co_await save(store);
}

Task<void> LastMarkers::distrust(const std::string& store) {
  const auto found = stores_.find(store);
  if (found == stores_.end()) co_return Result<void>();
  found->second.confirmed = 0;
  co_return co_await save(store);
}

Task<void> LastMarkers::save(const std::string& store) {
  const auto other = elsewhere_.find(store);
  return other == elsewhere_.end() ? save() : other->second(stores_[store]);
}

Task<void> LastMarkers::close() {
  is_closed_ = true;
  co_return co_await save();
}

/// Saves each store's last marker number to disk. Calls made during a save share the next save.
Task<void> LastMarkers::save() {
  const std::uint64_t wanted = ++changes_;
  while (saved_ < wanted) {
    if (is_saving_) {
      co_await save_ended_.wait();
      continue;
    }
    is_saving_ = true;
    const std::uint64_t covered = changes_;
    auto work = [this, text = to_text()]() -> Result<void> {
      GODWIT_CHECK(replace_file(world_.disk(), path_, as_bytes(text), Access::owner_only));
      return {};
    };
    const Result<void> written = co_await run_blocking(world_, std::move(work));
    is_saving_ = false;
    save_ended_.notify_all();
    if (!written && written.error().code() == Code::not_found) {
      co_return fail(
          Error(Code::precondition_failed, "data_dir was removed while it was in use")
              .with_hint(
                  "reopen the store; this takes a minute, and every target is then compared"));
    }
    if (!written) co_return fail(Error(written.error()).with_context("data_dir"));
    GODWIT_ASSERT(covered > saved_);
    saved_ = covered;
  }
  co_return Result<void>();
}

std::string LastMarkers::to_text() const {
  Json stores = Json::object();
  for (const auto& [name, marker] : stores_) {
    if (elsewhere_.contains(name)) continue;
    stores[name] = {{"place", marker.location}, {"shown", marker.confirmed}, {"sent", marker.sent}};
  }
  const Json json = {
      {"directory", directory_name_}, {"ended", is_closed_}, {"stores", std::move(stores)}};
  return with_checksum(kMarkersFile, json.dump(2) + "\n");
}

}  // namespace godwit
