#include "sim/mounts.h"

#include <utility>

#include "replication/tenure.h"
#include "sim/region.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"

namespace godwit::sim {
namespace {

class Mount final : public ForwardingStore, public MountPoint {
 public:
  Mount(std::unique_ptr<Store> disk, std::unique_ptr<Store> beneath, const bool& is_away)
      : ForwardingStore(std::move(disk)), beneath_(std::move(beneath)), is_away_(is_away) {}

  MountPoint* mount_point() override { return this; }
  Task<std::string> name(const Context&) override { co_return now(); }
  void bind(std::string name) override { bound_ = std::move(name); }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(check("head", key));
    co_return co_await there().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(check("get", key));
    co_return co_await there().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check("put", key));
    co_return co_await there().put(context, key, upload, options);
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(check("copy", key));
    co_return co_await there().copy(context, key, source, options);
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(check("remove", keys.front()));
    co_return co_await there().remove(context, keys, options);
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<MountListing>(*this, there().list(options));
  }
  Multipart* multipart() override { return nullptr; }
  Task<void> close() override {
    GODWIT_CO_CHECK(co_await beneath_->close());
    co_return co_await inner().close();
  }

  /// Failure: the path leads to another place than the one that it is bound to.
  [[nodiscard]] Result<void> check(const std::string& operation, const std::string& key) const {
    if (bound_.empty() || bound_ == now()) return {};
    return fail(Error(Code::unavailable, "the directory is not the one that it was")
                    .at(location_of(*this, operation, key)));
  }

 private:
  class MountListing final : public Listing {
   public:
    MountListing(const Mount& mount, std::unique_ptr<Listing> listing)
        : mount_(mount), listing_(std::move(listing)) {}
    Task<std::vector<ListEntry>> next(const Context& context) override {
      GODWIT_CO_CHECK(mount_.check("list", ""));
      co_return co_await listing_->next(context);
    }

   private:
    const Mount& mount_;
    std::unique_ptr<Listing> listing_;
  };

  [[nodiscard]] std::string now() const { return is_away_ ? "beneath" : "disk"; }
  Store& there() { return is_away_ ? *beneath_ : inner(); }

  std::unique_ptr<Store> beneath_;
  const bool& is_away_;
  std::string bound_;
};

}  // namespace

Mounts::Mounts(SimWorld& world, const Chronicle& chronicle)
    : world_(world), chronicle_(chronicle), places_(memory_scheme()) {}

std::unique_ptr<Store> Mounts::beneath(const std::string& name) const {
  auto place = places_.open(world_, StoreSpec{.scheme = "memory", .name = name}).value();
  return chronicle_.of("beneath " + name, std::move(place));
}

std::unique_ptr<Store> Mounts::over(const std::string& name, std::unique_ptr<Store> disk) {
  return std::make_unique<Mount>(std::move(disk), beneath(name), away_[name]);
}

asio::awaitable<void> Mounts::take_away_for_a_while(const Context& context, std::string name) {
  if (!were_there(changes_) || world_.mono_now() < next_) co_return;
  ++changes_;
  const auto place = beneath(name);
  co_await remove_all(context, *place);
  const auto most = static_cast<std::uint64_t>(replication::Tenure::kLongest.count());
  away_[name] = true;
  (void)co_await context.sleep(replication::Tenure::kLongest + Duration(world_.random() % most));
  away_[name] = false;
  ++changes_;
  next_ = world_.mono_now() + replication::Tenure::kLongest;
}

}  // namespace godwit::sim
