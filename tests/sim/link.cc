#include "sim/link.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "store/layers/forwarding.h"

namespace godwit::sim {
namespace {

// The approximate sizes of S3's messages, without keys and user metadata.
constexpr Bytes kSignedHeadSize = 500;
constexpr Bytes kResponseHeadSize = 300;
constexpr Bytes kListEntrySize = 200;

Bytes wire_size(const Metadata& metadata) {
  Bytes size = 0;
  for (const auto& [name, value] : metadata.user) size += name.size() + value.size();
  return size;
}

/// A body whose bytes cross a link before its reader gets them.
class CarriedBody final : public Body {
 public:
  CarriedBody(Context context, Link& link, Body& source)
      : context_(std::move(context)), link_(link), source_(source) {}
  CarriedBody(Context context, Link& link, std::unique_ptr<Body> source)
      : context_(std::move(context)), link_(link), source_(*source), owned_(std::move(source)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    // Short reads let the receiver see steady progress.
    const MutableByteSpan piece = into.first(std::min<Bytes>(into.size(), 4 * Link::kPacketSize));
    GODWIT_CO_TRY(const std::size_t count, co_await source_.read(piece));
    GODWIT_CO_CHECK(co_await link_.carry(context_, count));
    co_return count;
  }
  Result<void> rewind() override { return source_.rewind(); }

 private:
  const Context context_;
  Link& link_;
  Body& source_;
  const std::unique_ptr<Body> owned_;
};

class LinkedStore final : public ForwardingStore {
 public:
  LinkedStore(std::unique_ptr<Store> inner, Link& out, Link& back)
      : ForwardingStore(std::move(inner)), out_(out), back_(back) {}

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(ObjectInfo info, co_await call(context, key.size(), inner().head(context, key)));
    GODWIT_CO_CHECK(co_await back_.carry(context, wire_size(info.metadata)));
    co_return info;
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got,
                  co_await call(context, key.size(), inner().get(context, key, options)));
    GODWIT_CO_CHECK(co_await back_.carry(context, wire_size(got.info.metadata)));
    got.body = std::make_unique<CarriedBody>(context, back_, std::move(got.body));
    co_return got;
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    CarriedBody body(context, out_, *upload.body);
    upload.body = &body;
    co_return co_await call(context, key.size() + wire_size(options.metadata),
                            inner().put(context, key, upload, options));
  }
  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    const CopySource local = at_store(source);
    co_return co_await call(context, key.size() + source.key.size() + wire_size(options.metadata),
                            inner().copy(context, key, local, options));
  }
  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    Bytes size = 0;
    for (const std::string& key : keys) size += key.size();
    return call(context, size, inner().remove(context, keys, options));
  }
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<Pages>(*this, inner().list(options));
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override {
    return call(context, key.size() + wire_size(options.metadata),
                ForwardingStore::create(context, key, options));
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override {
    CarriedBody body(context, out_, *part.body);
    part.body = &body;
    co_return co_await call(context, upload.key.size(),
                            ForwardingStore::put_part(context, upload, position, part));
  }
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override {
    const CopySource local = at_store(source);
    co_return co_await call(context, upload.key.size() + source.key.size(),
                            ForwardingStore::copy_part(context, upload, position, local));
  }
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override {
    return call(context, upload.key.size() + parts.size() * kListEntrySize,
                ForwardingStore::complete(context, upload, parts, options));
  }
  Task<void> abort(const Context& context, const UploadId& upload) override {
    return call(context, upload.key.size(), ForwardingStore::abort(context, upload));
  }

 private:
  class Pages final : public Listing {
   public:
    Pages(LinkedStore& store, std::unique_ptr<Listing> pages)
        : store_(store), pages_(std::move(pages)) {}

    Task<std::vector<ListEntry>> next(const Context& context) override {
      // A failure must not advance the listing, so the page stays here until it has crossed.
      if (page_.empty()) {
        GODWIT_CO_TRY(page_, co_await pages_->next(context));
      }
      Bytes size = kResponseHeadSize;
      for (const ListEntry& entry : page_) size += kListEntrySize + entry.key.size();
      GODWIT_CO_CHECK(co_await store_.out_.carry(context, kSignedHeadSize));
      GODWIT_CO_CHECK(co_await store_.back_.carry(context, size));
      co_return std::exchange(page_, {});
    }

   private:
    LinkedStore& store_;
    const std::unique_ptr<Listing> pages_;
    std::vector<ListEntry> page_;
  };

  /// Awaits `request` between its head, which has `size` additional bytes, and that of its
  /// response.
  template <class T>
  Task<T> call(const Context& context, Bytes size, Task<T> request) {
    GODWIT_CO_CHECK(co_await out_.carry(context, kSignedHeadSize + size));
    Result<T> response = co_await std::move(request);
    auto arrived = co_await back_.carry(context, kResponseHeadSize);
    if (!arrived) co_return fail(std::move(arrived).error().with(godwit::Outcome::unknown));
    co_return response;
  }

  /// A simulated store copies by reading its source, which must not count as a download.
  [[nodiscard]] CopySource at_store(CopySource source) {
    if (&source.store->driver() == &driver()) source.store = &inner();
    return source;
  }

  Link& out_;
  Link& back_;
};

}  // namespace

Task<void> Link::carry(const Context& context, Bytes size) {
  while (size > 0) {
    GODWIT_CO_CHECK(context.check());
    const Bytes packet = std::min(size, kPacketSize);
    size -= packet;
    carried_ += packet;
    const MonoTime now = world_.mono_now();
    idle_from_ = std::max(idle_from_, now) + Duration(packet * std::nano::den / rate_);
    GODWIT_CO_CHECK(co_await context.sleep(idle_from_ - now));
  }
  co_return Result<void>();
}

std::unique_ptr<Store> across_links(std::unique_ptr<Store> inner, Link& out, Link& back) {
  return std::make_unique<LinkedStore>(std::move(inner), out, back);
}

}  // namespace godwit::sim
