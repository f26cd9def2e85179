#include "sim/swarm/store_faults.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sim/swarm/dice.h"
#include "sim/swarm/operation.h"
#include "store/layers/forwarding.h"
#include "store/objects.h"
#include "store/s3/s3_errors.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using Calls = RefusalRule::Calls;

class RefusingStore final : public ForwardingStore {
 public:
  RefusingStore(std::unique_ptr<Store> inner, World& world, RefusalRule rule)
      : ForwardingStore(std::move(inner)), world_(world), rule_(std::move(rule)) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (key.starts_with(kExisting)) GODWIT_CO_CHECK(check_read("head", key));
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    GODWIT_CO_CHECK(check_read("get", key));
    co_return got;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check_write("put", key, options));
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    if (&source.store->driver() == &driver()) GODWIT_CO_CHECK(check_read("copy", source.key));
    GODWIT_CO_CHECK(check_write("copy", key, options));
    co_return co_await inner().copy(context, key, source, options);
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_CHECK(check_write("complete", upload.key, options));
    co_return co_await inner().multipart()->complete(context, upload, parts, options);
  }

 private:
  [[nodiscard]] Result<void> check_read(const char* operation, const std::string& key) const {
    return rule_.calls == Calls::reads ? check_refused(operation, key) : Result<void>();
  }
  [[nodiscard]] Result<void> check_write(const char* operation, const std::string& key,
                                         const PutOptions& options) const {
    const bool is_marked = options.metadata.user.contains(kRefusedMetadata);
    if (rule_.calls == Calls::writes || (rule_.calls == Calls::marked_writes && is_marked))
      return check_refused(operation, key);
    return {};
  }
  [[nodiscard]] Result<void> check_refused(const char* operation, const std::string& key) const {
    if (!key.contains(kRefusedPrefix) || world_.mono_now() < MonoTime(rule_.start)) return {};
    world_.mark(rule_.calls == Calls::reads ? "a store refuses to read an object"
                                            : "a store refuses to write an object");
    const s3::ErrorResponse response{rule_.status,
                                     rule_.status == 403 ? "AccessDenied" : "Refused"};
    Error error = s3::to_error(response, {}).at(location_of(*this, operation, key));
    // As in the S3 client, not even a server error leaves the outcome of a read unknown.
    const std::string_view name = operation;
    if (name == "get" || name == "head") error = std::move(error).with(Outcome::not_applied);
    return fail(std::move(error));
  }

  World& world_;
  const RefusalRule rule_;
};

/// Delivers a piece of a large body four times a second, while the pace applies.
class PacedBody final : public Body {
 public:
  PacedBody(const Context& context, Upload upload, const Pace& pace)
      : context_(context), upload_(upload), pace_(pace) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (upload_.size < pace_.min_size || upload_.size > pace_.max_size || !pace_.applies())
      co_return co_await upload_.body->read(into);
    const MutableByteSpan piece =
        into.first(std::min<Bytes>(into.size(), pace_.bytes_per_second / 4));
    GODWIT_CO_TRY(const std::size_t count, co_await upload_.body->read(piece));
    GODWIT_CO_CHECK(co_await context_.sleep(Duration(1s) * count / pace_.bytes_per_second));
    co_return count;
  }

 private:
  const Context& context_;
  const Upload upload_;
  const Pace& pace_;
};

class SlowStore final : public ForwardingStore {
 public:
  SlowStore(std::unique_ptr<Store> inner, Pace pace)
      : ForwardingStore(std::move(inner)), pace_(std::move(pace)) {}

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    PacedBody paced(context, upload, pace_);
    upload.body = &paced;
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    PacedBody paced(context, part, pace_);
    part.body = &paced;
    co_return co_await inner().multipart()->put_part(context, upload, position, part);
  }

 private:
  const Pace pace_;
};

class LimitedStore final : public ForwardingStore {
 public:
  LimitedStore(std::unique_ptr<Store> inner, StoreLimits limits)
      : ForwardingStore(std::move(inner)), limits_(limits), can_(ForwardingStore::capabilities()) {
    if (!limits_.has_conditions)
      can_.put_if_absent = can_.put_if_match = can_.remove_if_match = false;
    can_.server_side_copy &= limits_.has_copies;
  }

  const Capabilities& capabilities() const override { return can_; }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(require(limits_.has_conditions || options.condition == Condition::none));
    co_return co_await inner().put(context, key, upload, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(require(limits_.has_copies));
    GODWIT_CO_CHECK(require(limits_.has_conditions || options.condition == Condition::none));
    co_return co_await inner().copy(context, key, source, options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(require(limits_.has_conditions || options.if_match.empty()));
    co_return co_await inner().remove(context, keys, options);
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    GODWIT_CO_CHECK(require(limits_.has_copies));
    co_return co_await inner().multipart()->copy_part(context, upload, position, source);
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    GODWIT_CO_CHECK(require(limits_.has_conditions || options.condition == Condition::none));
    co_return co_await inner().multipart()->complete(context, upload, parts, options);
  }

 private:
  [[nodiscard]] static Result<void> require(bool is_supported) {
    if (is_supported) return {};
    return fail(Code::unsupported, "the store lacks a capability that the request needs");
  }

  const StoreLimits limits_;
  Capabilities can_;
};

}  // namespace

std::unique_ptr<Store> with_limits(std::unique_ptr<Store> inner, StoreLimits limits) {
  return std::make_unique<LimitedStore>(std::move(inner), limits);
}

RefusalRule RefusalRule::draw(const Plan& plan) {
  // The statuses 408, 429 and 503 are timeouts and throttling, and no refusals.
  constexpr std::array kStatuses{400U, 400U, 403U, 403U, 405U, 409U, 413U, 451U, 500U, 501U};
  Dice dice{plan.seed, "refusals"};
  return {.store = std::string(1, static_cast<char>('a' + dice.below(plan.stores))),
          .calls = static_cast<Calls>(dice.below(3)),
          .status = dice.any_of(kStatuses),
          .start = dice.chance(60) ? 0s : dice.between(Plan::kStart, plan.end)};
}

std::string RefusalRule::to_string() const {
  constexpr std::array kNames{"writes", "marked writes", "reads"};
  return fmt::format("from {} on, {} refuses {} below {} with {}", seconds_of(start), store,
                     kNames[std::to_underlying(calls)], kRefusedPrefix, status);
}

std::unique_ptr<Store> with_refusals(std::unique_ptr<Store> inner, World& world, RefusalRule rule) {
  return std::make_unique<RefusingStore>(std::move(inner), world, std::move(rule));
}

std::unique_ptr<Store> with_slow_uploads(std::unique_ptr<Store> inner, Pace pace) {
  return std::make_unique<SlowStore>(std::move(inner), std::move(pace));
}

}  // namespace godwit::swarm
