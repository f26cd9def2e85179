#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/checksum.h"
#include "http/client.h"
#include "integration/conformance/deviations.h"
#include "integration/conformance/stores.h"
#include "support/random_bytes.h"
#include "support/run_task.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit::conformance {

// Store calls that take their arguments by value, so the coroutine frame owns them.

[[nodiscard]] Task<std::string> read_object(Context context, Store& store, std::string key,
                                            GetOptions options);
[[nodiscard]] Task<PutResult> put_object(Context context, Store& store, std::string key,
                                         std::string bytes, PutOptions options);
[[nodiscard]] Task<std::vector<ListEntry>> list_objects(Context context, Store& store,
                                                        ListOptions options);
[[nodiscard]] Task<PartInfo> put_part_of(Context context, Store& store, UploadId upload,
                                         PartPosition place, std::string bytes);

/// Returns true if the write certainly had no effect and may be retried.
[[nodiscard]] bool is_transient(const Error& error);

using test::random_bytes;
/// Returns a key of `size` bytes whose path components are valid file names.
[[nodiscard]] std::string long_key(std::size_t size);

/// An empty store of the kind given by the test parameter, with helpers for calls.
class Conformance : public testing::TestWithParam<Kind> {
 protected:
  Conformance();
  ~Conformance() override;

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }

  /// Returns true if the store injects faults.
  [[nodiscard]] static bool injects_faults() {
    return GetParam() == Kind::layers || GetParam() == Kind::sealed_layers;
  }

  /// Repeats `call()` while it fails with a transient error. Only the fault-injecting stores need
  /// this: their retry wrapper cannot rewind a body, so the caller must retry writes.
  template <class F>
  auto retry_transient(F call) {
    auto result = run(call());
    while (injects_faults() && !result && is_transient(result.error())) {
      result = run(call());
    }
    return result;
  }

  Result<PutResult> put(const std::string& key, const std::string& bytes,
                        const PutOptions& options = {});
  Result<std::string> get(const std::string& key, const GetOptions& options = {});
  Result<std::string> get_range(const std::string& key, Bytes offset, Bytes size);
  Result<ObjectInfo> head(const std::string& key);
  Result<PutResult> copy(const std::string& from, const std::string& to,
                         const PutOptions& options = {});
  Result<PutResult> copy(const CopySource& from, const std::string& to,
                         const PutOptions& options = {});
  /// Deletes a single key. If `etag` is given, deletes only that version.
  Result<void> remove(const std::string& key, const std::string& etag = {});
  std::vector<ListEntry> list(const ListOptions& options = {});
  std::vector<std::string> keys(const ListOptions& options = {});

  [[nodiscard]] CopySource source(const std::string& key);
  [[nodiscard]] const Capabilities& can() const { return opened_.store->capabilities(); }
  [[nodiscard]] Store& store() { return *opened_.store; }
  [[nodiscard]] const Context& context() const { return context_; }
  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] std::size_t longest_key() const { return opened_.longest_key; }

  [[nodiscard]] static testing::AssertionResult keeps(Law law, bool kept) {
    return conformance::keeps(GetParam(), law, kept);
  }
  [[nodiscard]] static std::string_view refusal(std::string_view key) {
    return refusal_of(GetParam(), key);
  }

 private:
  Task<void> close_client();

  RealWorld world_;
  Context context_{world_};
  std::unique_ptr<http::Client> client_;
  Opened opened_;
};

[[nodiscard]] std::string name_of(const testing::TestParamInfo<Kind>& info);

}  // namespace godwit::conformance

/// Instantiates a conformance suite for every store.
#define GODWIT_CONFORMANCE(theme) GODWIT_CONFORMANCE_IF(theme, [](Kind) { return true; })

/// Instantiates a suite for every server, and for the local stores that satisfy `applies`.
#define GODWIT_CONFORMANCE_IF(theme, applies)                                                    \
  INSTANTIATE_TEST_SUITE_P(Local, theme, testing::ValuesIn(local_kinds(applies)), name_of);      \
  INSTANTIATE_TEST_SUITE_P(Rgw, theme, testing::Values(Kind::s3_a, Kind::s3_b, Kind::s3_signed), \
                           name_of);                                                             \
  INSTANTIATE_TEST_SUITE_P(Azurite, theme, testing::Values(Kind::azure), name_of);               \
  INSTANTIATE_TEST_SUITE_P(Service, theme, testing::Values(Kind::service), name_of);             \
  INSTANTIATE_TEST_SUITE_P(Databases, theme, testing::Values(Kind::postgres), name_of)
