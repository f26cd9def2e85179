#include "replica/trust/identity.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "store/file/file_store.h"
#include "store/layers/forwarding.h"
#include "support/run_task.h"
#include "world/real/real_world.h"

namespace godwit::replica {
namespace {

namespace fs = std::filesystem;

/// A directory store whose directory is moved away right after a put.
class VanishingStore final : public ForwardingStore {
 public:
  VanishingStore(std::unique_ptr<Store> inner, fs::path directory)
      : ForwardingStore(std::move(inner)), directory_(std::move(directory)) {}

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_TRY(PutResult stored, co_await inner().put(context, key, upload, options));
    fs::rename(directory_, directory_.string() + ".away");
    co_return stored;
  }

 private:
  fs::path directory_;
};

TEST(Identity, a_directory_that_vanishes_during_its_first_marker_is_unreachable_not_empty) {
  const fs::path home = fs::path(testing::TempDir()) / ("identity-" + std::to_string(::getpid()));
  fs::create_directories(home / "store");
  RealWorld world({});
  const Context context(world);
  StoreRegistry registry;
  registry.add(file::file_scheme());
  VanishingStore store(registry.open(world, {.scheme = "file", .prefix = home / "store"}).value(),
                       home / "store");
  const auto markers =
      test::run_task(world, LastMarkers::open(world, {.directory = home / "data", .group = "g"}));
  Identity identity(store, **markers, "g", "a");
  ASSERT_EQ(test::run_task(world, identity.check(context)), Continuity::unknown);

  EXPECT_TRUE(test::run_task(world, identity.mark(context, std::nullopt)));
  const auto listing = store.list({});
  EXPECT_FALSE(test::run_task(world, listing->next(context)));
  EXPECT_FALSE(test::run_task(world, identity.check(context)));

  fs::rename(home / "store.away", home / "store");
  EXPECT_EQ(test::run_task(world, identity.check(context)), Continuity::same);
  fs::remove_all(home);
}

}  // namespace
}  // namespace godwit::replica
