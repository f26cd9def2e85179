#include "coordination/local_coordinator.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "world/disk.h"

namespace godwit {
namespace {

std::string parent_of(const std::string& path) {
  const std::size_t slash = path.find_last_of('/');
  return slash == 0 || slash == std::string::npos ? "/" : path.substr(0, slash);
}

/// Fsyncs `directory` and its possibly new ancestors: a file is durable only if its path is.
Result<void> sync_path(Disk& disk, std::string directory) {
  const std::string own = directory;
  for (;;) {
    const Result<void> synced = disk.sync_directory(directory);
    // The parent directories need not be readable by this process.
    const bool forbidden = !synced && synced.error().code() == Code::permission_denied;
    if (!synced && (directory == own || !forbidden)) return synced;
    if (directory == "/") return {};
    directory = parent_of(directory);
  }
}

Result<std::shared_ptr<void>> lock_directory(Disk& disk, const std::string& directory) {
  GODWIT_CHECK(disk.make_directory(directory, Access::owner_only));
  auto lock = disk.lock(directory + "/lock");
  if (!lock && lock.error().code() == Code::precondition_failed) {
    return fail(std::move(lock).error().with_hint(
        "only one process serves a store; other programs go through that process or `godwit "
        "run`; a second store needs a data_dir of its own"));
  }
  if (!lock) return lock;
  GODWIT_CHECK(sync_path(disk, directory));
  return lock;
}

Result<std::optional<std::string>> read_group(Disk& disk, const std::string& path) {
  Result<std::optional<std::string>> text = read_file_if_there(disk, path, kMaxGroupFileSize);
  const bool too_large = !text && text.error().code() == Code::invalid_argument;
  if (!too_large) return text;
  return fail(std::move(damaged_group("too large").error()).with_context(path));
}

/// Loads a group's file, or returns nullopt if there is none. Rewrites the file, because it may not
/// be durable if the previous process died between the rename and the fsync.
Result<std::optional<GroupRecord>> load(Disk& disk, const std::string& path,
                                        const std::string& group) {
  GODWIT_TRY(const std::optional<std::string> text, read_group(disk, path));
  if (!text) return std::nullopt;
  Result<GroupRecord> record = decode_group(*text);
  if (record && record->group != group) {
    record = damaged_group(fmt::format("the file belongs to the group '{}'", record->group));
  }
  if (!record) return fail(std::move(record).error().with_context(path));
  GODWIT_CHECK(replace_file(disk, path, as_bytes(*text), Access::owner_only));
  return *std::move(record);
}

}  // namespace

LocalCoordinator::LocalCoordinator(World& world, std::string directory, std::shared_ptr<void> lock)
    : world_(world),
      directory_(std::move(directory)),
      directory_lock_(std::move(lock)),
      locks_(world) {}

Task<std::unique_ptr<LocalCoordinator>> LocalCoordinator::open(const Context& context,
                                                               const std::string& directory) {
  GODWIT_CO_CHECK(context.check());
  World& world = context.world();
  auto work = [&disk = world.disk(), &directory] { return lock_directory(disk, directory); };
  GODWIT_CO_TRY(std::shared_ptr<void> lock, co_await run_blocking(world, std::move(work)));
  co_return std::unique_ptr<LocalCoordinator>(
      new LocalCoordinator(world, directory, std::move(lock)));
}

std::string LocalCoordinator::path_of(const std::string& group) const {
  return fmt::format("{}/{}.group", directory_, group);
}

Task<LocalCoordinator::LockedGroup> LocalCoordinator::lock_group(const Context& context,
                                                                 const std::string& name) {
  GODWIT_CO_CHECK(context.check());
  GODWIT_CO_CHECK(check_name("a group", name));
  // All groups share one lock, because they share the directory.
  const Context unlimited(world_);
  GODWIT_CO_TRY(KeyLocks::Held lock, co_await locks_.acquire(unlimited, directory_));
  GODWIT_CO_CHECK(context.check());
  if (!groups_.contains(name) && groups_.size() == kMaxGroups) {
    co_return fail(Code::limit_exceeded, fmt::format("more than {} groups", kMaxGroups));
  }
  Group& group = groups_[name];
  group.record.group = name;
  if (!group.is_durable) GODWIT_CO_CHECK(co_await reload(group));
  co_return LockedGroup{std::move(lock), &group};
}

Task<void> LocalCoordinator::reload(Group& group) {
  const std::string name = group.record.group;
  auto work = [&disk = world_.disk(), path = path_of(name), name] {
    return load(disk, path, name);
  };
  GODWIT_CO_TRY(std::optional<GroupRecord> found, co_await run_blocking(world_, std::move(work)));
  group.record = found ? *std::move(found) : GroupRecord{.group = name};
  group.is_durable = true;
  co_return Result<void>();
}

Task<void> LocalCoordinator::save(Group& group, GroupRecord next) {
  GODWIT_ASSERT(locks_.held(directory_) && group.is_durable);
  GODWIT_ASSERT(next.snapshot.revision == group.record.snapshot.revision + 1);
  GODWIT_ASSERT(next.snapshot.state.epoch >= group.record.snapshot.state.epoch);
  auto work = [&disk = world_.disk(), path = path_of(next.group),
               text = encode_group(next)]() -> Result<void> {
    if (text.size() > kMaxGroupFileSize) {
      return fail(Code::limit_exceeded,
                  fmt::format("{} would grow to {}", path, format_bytes(text.size())));
    }
    GODWIT_CHECK(replace_file(disk, path, as_bytes(text), Access::owner_only));
    return {};
  };
  Result<void> saved = co_await run_blocking(world_, std::move(work));
  group.is_durable = saved || saved.error().outcome() == Outcome::not_applied;
  if (saved) group.record = std::move(next);
  co_return saved;
}

Task<GroupSnapshot> LocalCoordinator::read(const Context& context, const std::string& group) {
  GODWIT_CO_TRY(const LockedGroup locked, co_await lock_group(context, group));
  co_return locked.group->record.snapshot;
}

Task<std::uint64_t> LocalCoordinator::compare_and_swap(const Context& context,
                                                       const std::string& group,
                                                       const GroupSnapshot& next) {
  GODWIT_CO_TRY(const LockedGroup locked, co_await lock_group(context, group));
  GroupRecord record = locked.group->record;
  if (next.revision != record.snapshot.revision) {
    co_return fail(Code::precondition_failed,
                   fmt::format("the group '{}' is at revision {}, no longer at {}", group,
                               record.snapshot.revision, next.revision));
  }
  GODWIT_CO_CHECK(check_succession(record.snapshot.state, next.state));
  record.snapshot = {.state = next.state, .revision = next.revision + 1};
  GODWIT_CO_CHECK(co_await save(*locked.group, std::move(record)));
  co_return next.revision + 1;
}

Task<LeaseId> LocalCoordinator::grant_lease(const Context& /*context*/, std::chrono::seconds ttl) {
  const MonoTime now = world_.mono_now();
  std::erase_if(leases_, [now](const auto& entry) { return entry.second.end <= now; });
  const auto lease = static_cast<LeaseId>(1 + (world_.random() >> 2U));
  leases_[lease] = {.ttl = ttl, .end = now + ttl};
  co_return lease;
}

Task<void> LocalCoordinator::check_lease(const Context& /*context*/, LeaseId lease) {
  const auto found = leases_.find(lease);
  if (found != leases_.end() && world_.mono_now() < found->second.end) co_return Result<void>();
  co_return fail(Code::not_found, "the lease has expired");
}

Task<void> LocalCoordinator::renew_lease(const Context& context, LeaseId lease) {
  GODWIT_CO_CHECK(co_await check_lease(context, lease));
  leases_[lease].end = world_.mono_now() + leases_[lease].ttl;
  co_return Result<void>();
}

Task<void> LocalCoordinator::revoke_lease(const Context& context, LeaseId lease) {
  GODWIT_CO_CHECK(co_await check_lease(context, lease));
  leases_.erase(lease);
  co_return Result<void>();
}

Task<void> LocalCoordinator::close() {
  directory_lock_.reset();
  co_return Result<void>();
}

}  // namespace godwit
