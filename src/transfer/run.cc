#include "transfer/run.h"

#include <utility>

#include "store/apart.h"
#include "world/disk.h"

namespace godwit::transfer {
namespace {

Result<std::shared_ptr<void>> lock_file(Disk& disk, const std::string& directory,
                                        const std::string& path) {
  const Result<void> made = disk.make_directory(directory, Access::owner_only);
  // Avoid precondition_failed, which would mean that another run holds the lock.
  if (!made) return fail(Code::unavailable, made.error().message());
  return disk.lock(path);
}

}  // namespace

Result<void> check_pair(const StorePair& stores) {
  auto apart = check_apart(stores.source.identity(), stores.target.identity());
  if (!apart) return fail(std::move(apart).error().with_context("source and target"));
  return {};
}

Task<std::shared_ptr<void>> lock_pair(const Context& context, const StorePair& stores,
                                      const std::string& state_directory) {
  if (state_directory.empty()) co_return nullptr;
  const std::string directory = state_directory + "/locks";
  const std::string path =
      directory + "/" + pair_name(stores.source.identity().place, stores.target.identity().place) +
      ".lock";
  auto work = [&disk = context.world().disk(), directory, path] {
    return lock_file(disk, directory, path);
  };
  Result<std::shared_ptr<void>> held = co_await run_blocking(context.world(), std::move(work));
  if (!held && held.error().code() == Code::precondition_failed) {
    co_return fail(Error(Code::precondition_failed, "another run for this pair is in progress (" +
                                                        stores.source.identity().url + " to " +
                                                        stores.target.identity().url + ")")
                       .with_hint("wait for that run or stop it; locks of dead processes are "
                                  "ignored"));
  }
  if (!held) {
    co_return fail(std::move(held).error().with_hint(
        "--state-dir names another directory for checkpoints and locks"));
  }
  co_return held;
}

}  // namespace godwit::transfer
