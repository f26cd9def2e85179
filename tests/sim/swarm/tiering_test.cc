// Moves versions to cold storage classes, by their age and by lifecycle rules.

#include <fmt/format.h>

#include "sim/swarm/script_fixture.h"
#include "store/layers/around.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

/// A service that counts its copies, and may not know any class.
struct ClassService {
  int copies = 0;
  bool knows_classes = true;
};

class ClassStore final : public Around {
 public:
  ClassStore(std::unique_ptr<Store> store, ClassService& service)
      : Around(std::move(store)), service_(service) {}

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check_class(options));
    co_return co_await Around::put(context, key, upload, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    ++service_.copies;
    GODWIT_CO_CHECK(check_class(options));
    co_return co_await Around::copy(context, key, source, options);
  }

 private:
  [[nodiscard]] Result<void> check_class(const PutOptions& options) const {
    if (service_.knows_classes || options.metadata.storage_class.empty()) return {};
    return fail(Error(Code::invalid_argument, "InvalidStorageClass").with(Outcome::not_applied));
  }
  Task<Context> before(const Context& context, StoreCall /*call*/) override { co_return context; }

  ClassService& service_;
};

class Tiering : public ScriptedTest {
 protected:
  /// The number of objects by class, below one prefix.
  using Classes = std::map<std::string, int>;

  Tiering() {
    cluster_.options().tiers = {.has_s3_classes = true, .cold_class = "COLD", .cold_after = 20min};
    cluster_.options().wrap = [this](const std::string& name, std::unique_ptr<Store> store) {
      return std::make_unique<ClassStore>(std::move(store), services_[name]);
    };
  }

  static std::string large(char letter) { return std::string(kMinColdSize, letter); }
  /// Returns the version's ID.
  std::string write(const std::string& key, const std::string& body) {
    const test::S3Response response = send_unjudged({"PUT", "/docs/" + key, body});
    EXPECT_EQ(response.summary(), "200");
    return response.header("x-amz-version-id");
  }
  Classes classes_at(const std::string& name, const std::string& prefix) {
    Store& store = cluster_.store(name);
    const auto listing = store.list({.prefix = prefix});
    Classes classes;
    for (const auto page = result_of(listing->next(context_)).value();
         const ListEntry& entry : page) {
      if (entry.size > 0)
        ++classes[result_of(store.head(context_, entry.key)).value().metadata.storage_class];
    }
    return classes;
  }

  std::map<std::string, ClassService> services_;
};

TEST_P(Tiering, each_store_moves_old_versions_once_and_leaves_small_ones_and_its_log) {
  const std::string older = write("k", large('a'));
  write("k", large('b'));
  write("small", "1");
  wait(15min);
  EXPECT_EQ(classes_at("a", "docs/"), (Classes{{"", 2}}));
  wait(15min);
  for (const char* const store : {"a", "b"}) {
    EXPECT_EQ(classes_at(store, "docs/"), (Classes{{"", 1}, {"COLD", 1}})) << store;
    EXPECT_EQ(classes_at(store, ".godwit/bodies/"), (Classes{{"COLD", 1}})) << store;
    EXPECT_FALSE(classes_at(store, ".godwit/log/").contains("COLD")) << store;
  }
  EXPECT_EQ(send_unjudged({"GET", "/docs/k"}).body, large('b'));
  EXPECT_EQ(send_unjudged({"GET", "/docs/k?versionId=" + older}).body, large('a'));

  for (auto& [name, service] : services_) service = {};
  restart_in_place({"a"}, Crash::power);
  if (GetParam().has_node_per_store) restart_in_place({"b"}, Crash::power);
  wait(15min);
  for (const auto& [name, service] : services_) EXPECT_EQ(service.copies, 0) << name;
}

TEST_P(Tiering, a_lifecycle_rule_changes_the_class_for_clients_and_at_every_store) {
  const std::string older = write("k", large('a'));
  write("k", large('b'));
  const test::S3Response before = send_unjudged({"HEAD", "/docs/k"});
  const std::string rules =
      "<LifecycleConfiguration><Rule><Status>Enabled</Status>"
      "<Transition><Days>1</Days><StorageClass>STANDARD_IA</StorageClass></Transition>"
      "<NoncurrentVersionTransition><NoncurrentDays>1</NoncurrentDays>"
      "<StorageClass>GLACIER_IR</StorageClass></NoncurrentVersionTransition>"
      "</Rule></LifecycleConfiguration>";
  ASSERT_EQ(send_unjudged({"PUT", "/docs?lifecycle", rules}).summary(), "200");
  wait(15min);
  const test::S3Response after = send_unjudged({"GET", "/docs/k"});
  EXPECT_EQ(after.header("x-amz-storage-class"), "STANDARD_IA");
  EXPECT_EQ(after.body, large('b'));
  for (const char* const header : {"etag", "last-modified", "x-amz-version-id"})
    EXPECT_EQ(after.header(header), before.header(header));
  EXPECT_EQ(send_unjudged({"GET", "/docs"}).element("StorageClass"), "STANDARD_IA");
  EXPECT_EQ(send_unjudged({"HEAD", "/docs/k?versionId=" + older}).header("x-amz-storage-class"),
            "GLACIER_IR");
  for (const char* const store : {"a", "b"}) {
    EXPECT_EQ(classes_at(store, "docs/"), (Classes{{"STANDARD_IA", 1}})) << store;
    EXPECT_EQ(classes_at(store, ".godwit/bodies/"), (Classes{{"GLACIER_IR", 1}})) << store;
  }
}

TEST_P(Tiering, a_service_that_refuses_the_class_keeps_its_objects_and_is_reported) {
  services_["a"].knows_classes = false;
  write("k", large('a'));
  wait(32min);
  EXPECT_EQ(classes_at("a", "docs/"), (Classes{{"", 1}}));
  EXPECT_EQ(needless_spares_of("a"), std::vector<std::string>());
  EXPECT_LE(services_["a"].copies, 6) << "two per sweep";
  EXPECT_EQ(std::ranges::count(status().background_failures, "move objects to a cold class",
                               &BackgroundFailure::work),
            1);
  write("k", large('b'));
  EXPECT_TRUE(installs("a", "docs/k", large('b')));
}

INSTANTIATE_TEST_SUITE_P(
    , Tiering,
    testing::Values(Variant{.stores = 2, .versioning = "Enabled", .lifecycle_day = "2m"},
                    Variant{.stores = 2,
                            .has_node_per_store = false,
                            .versioning = "Enabled",
                            .lifecycle_day = "2m"}),
    testing::PrintToStringParamName());

}  // namespace
}  // namespace godwit::swarm
