#include "support/sim/chaos.h"

#include <limits>

#include "store/layers/forwarding.h"

namespace godwit {
namespace {

class FaultInjector {
 public:
  explicit FaultInjector(const Faults* faults) : faults_(faults) {}

  [[nodiscard]] const Faults& faults() const { return *faults_; }
  static bool strikes(World& world, double share) {
    const auto drawn = static_cast<double>(world.random());
    return drawn < share * static_cast<double>(std::numeric_limits<std::uint64_t>::max());
  }

  /// Injects the delay and the errors common to all calls.
  Task<void> before(const Context& context) const {
    World& world = context.world();
    GODWIT_CO_CHECK(context.check());
    if (faults_->longest_delay > Duration::zero()) {
      const auto max_delay = static_cast<std::uint64_t>(faults_->longest_delay.count());
      GODWIT_CO_CHECK(co_await context.sleep(Duration(world.random() % max_delay)));
    }
    if (strikes(world, faults_->unavailable)) co_return fail(Code::unavailable, "chaos: down");
    if (strikes(world, faults_->throttled)) co_return fail(Code::throttled, "chaos: slow down");
    co_return Result<void>();
  }

 private:
  const Faults* faults_;
};

/// A body that may fail midway or be corrupted.
class ChaosBody final : public Body {
 public:
  ChaosBody(World& world, const FaultInjector& injector, std::unique_ptr<Body> inner)
      : world_(world), injector_(injector), inner_(std::move(inner)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await inner_->read(into));
    if (FaultInjector::strikes(world_, injector_.faults().cut_body)) {
      co_return fail(Code::unavailable, "chaos: connection reset");
    }
    if (count > 0 && FaultInjector::strikes(world_, injector_.faults().flipped_bit)) {
      into[world_.random() % count] ^= std::byte{1};
    }
    co_return count;
  }

 private:
  World& world_;
  FaultInjector injector_;
  std::unique_ptr<Body> inner_;
};

class ChaosListing final : public Listing {
 public:
  ChaosListing(const FaultInjector& injector, std::unique_ptr<Listing> inner)
      : injector_(injector), inner_(std::move(inner)) {}

  Task<std::vector<ListEntry>> next(const Context& context) override {
    GODWIT_CO_CHECK(co_await injector_.before(context));
    if (FaultInjector::strikes(context.world(), injector_.faults().broken_listing)) {
      co_return fail(Error(Code::corrupted, "chaos: truncated page").with(Retry::later));
    }
    co_return co_await inner_->next(context);
  }

 private:
  FaultInjector injector_;
  std::unique_ptr<Listing> inner_;
};

class ChaosStore final : public ForwardingStore {
 public:
  ChaosStore(std::unique_ptr<Store> inner, const Faults* faults)
      : ForwardingStore(std::move(inner)), injector_(faults) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(co_await before(context));
    co_return co_await inner().head(context, key);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(co_await before(context));
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    got.body = std::make_unique<ChaosBody>(context.world(), injector_, std::move(got.body));
    co_return got;
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await before(context));
    GODWIT_CO_TRY(PutResult stored, co_await inner().put(context, key, upload, options));
    GODWIT_CO_CHECK(maybe_lose_response(context));
    co_return stored;
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await before(context));
    GODWIT_CO_TRY(PutResult stored, co_await inner().copy(context, key, source, options));
    GODWIT_CO_CHECK(maybe_lose_response(context));
    co_return stored;
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await before(context));
    co_return co_await inner().multipart()->create(context, key, options);
  }

  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    GODWIT_CO_CHECK(co_await before(context));
    co_return co_await inner().multipart()->put_part(context, upload, position, part);
  }

  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    GODWIT_CO_CHECK(co_await before(context));
    co_return co_await inner().multipart()->copy_part(context, upload, position, source);
  }

  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override {
    GODWIT_CO_CHECK(co_await before(context));
    co_return co_await inner().multipart()->parts(context, upload);
  }

  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> sent, const PutOptions& options) override {
    GODWIT_CO_CHECK(co_await before(context));
    GODWIT_CO_TRY(PutResult stored,
                  co_await inner().multipart()->complete(context, upload, sent, options));
    GODWIT_CO_CHECK(maybe_lose_response(context));
    co_return stored;
  }

  Task<void> abort(const Context& context, const UploadId& upload) override {
    GODWIT_CO_CHECK(co_await before(context));
    co_return co_await inner().multipart()->abort(context, upload);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(co_await before(context));
    co_return co_await inner().remove(context, keys, options);
  }

  using ForwardingStore::list;
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<ChaosListing>(injector_, inner().list(options));
  }

 private:
  [[nodiscard]] Task<void> before(const Context& context) const {
    auto fine = co_await injector_.before(context);
    if (fine) co_return fine;
    co_return fail(std::move(fine).error().at({.store = identity().url}));
  }
  [[nodiscard]] Result<void> maybe_lose_response(const Context& context) const {
    if (!FaultInjector::strikes(context.world(), injector_.faults().lost_response)) return {};
    return fail(Error(Code::timed_out, "chaos: no response")
                    .with(Outcome::unknown)
                    .at({.store = identity().url}));
  }

  FaultInjector injector_;
};

}  // namespace

std::unique_ptr<Store> with_chaos(std::unique_ptr<Store> inner, const Faults* faults) {
  return std::make_unique<ChaosStore>(std::move(inner), faults);
}

}  // namespace godwit
