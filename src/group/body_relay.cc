#include "group/body_relay.h"

#include <algorithm>
#include <utility>

#include "replica/format/upload_state.h"
#include "store/disk_reserve.h"

namespace godwit::group {
namespace {

/// An estimate of the memory for the key and the metadata of a kept object.
constexpr Bytes kKeptOverhead = 4 * kKiB;
/// The least that a spool counts toward the limit, which therefore also bounds the open files.
constexpr Bytes kMinSpoolCharge = 8 * kMiB;

/// Counts `size` bytes in `total` from before an object is received until its last copy has ended.
struct BodyReservation {
  BodyReservation(std::shared_ptr<Bytes> counter, Bytes bytes)
      : total(std::move(counter)), size(bytes) {
    *total += size;
  }
  BodyReservation(BodyReservation&&) = delete;
  ~BodyReservation() {
    GODWIT_ASSERT(*total >= size);
    *total -= size;
  }

  std::shared_ptr<Bytes> total;
  Bytes size;
  std::shared_ptr<const void> body;
};

/// Returns the size of the object of `write`, if a single PUT of known size stores the object.
std::optional<Bytes> single_put_size(const replica::ClientWrite& write) {
  const transfer::PrefetchedBody* const body = write.body();
  if (body == nullptr || write.upload() != nullptr || write.options.merge) return std::nullopt;
  if (catalog::kind_of(write.key).has_value_in_catalog) return std::nullopt;
  if (body->is_whole) return body->begun.size();
  return body->rest.s3_etag && body->rest.part_sizes.empty() ? body->rest.size : std::nullopt;
}

/// Returns true if `target` would soon download an object of `size` bytes from `writer`.
bool would_download(const Member& target, const Member& writer, Bytes size) {
  if (&target == &writer || target.is_paused() || writer.is_paused()) return false;
  Store& source = writer.replica->store();
  const bool is_embedded = source.capabilities().no_late_writes;
  const bool is_server_side =
      size > replica::kMaxStreamedSize && transfer::same_service({source, target.replica->store()});
  return !is_embedded && !is_server_side && target.health.health() == Health::healthy;
}

/// A body that also appends its bytes to a spool.
class SpoolingBody final : public Body {
 public:
  SpoolingBody(Body& source, replica::Spool& spool) : source_(source), spool_(spool) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    GODWIT_CO_TRY(const std::size_t count, co_await source_.read(into));
    co_await spool_.append(into.first(count));
    co_return count;
  }

 private:
  Body& source_;
  replica::Spool& spool_;
};

/// Executes the put `write` at `writer`, and copies its body to `spool`.
Task<replica::Written> apply_spooling(const Context& context, const Member& writer,
                                      const replica::ClientWrite& write,
                                      replica::Replication replication, replica::Spool& spool) {
  transfer::PrefetchedBody& body = *write.body();
  co_await spool.append(as_bytes(body.begun));
  replication.is_spooled = true;
  if (body.is_whole) co_return co_await writer.replica->apply(context, write, replication);
  SpoolingBody spooling(*body.rest.body, spool);
  Body* const source = std::exchange(body.rest.body, &spooling);
  Result<replica::Written> written = co_await writer.replica->apply(context, write, replication);
  body.rest.body = source;
  co_return written;
}

}  // namespace

Task<replica::Written> BodyRelay::apply(const Context& context, const Member& writer,
                                        const replica::ClientWrite& write,
                                        replica::Replication replication) {
  const GroupOptions& options = replicas_.options();
  const bool skips_parts = writer.replica->applier().skips_uploads();
  if (write.upload() != nullptr && skips_parts) {
    replication.is_spooled = true;
    GODWIT_CO_TRY(replica::Written written,
                  co_await writer.replica->apply(context, write, replication));
    if (written.object) join_parts(writer, write, written);
    written.object.reset();
    co_return written;
  }
  if (replica::is_any<replica::Delete>(write.operation)) {
    for (Member* const member : replicas_.members())
      member->replica->applier().kept_bodies().forget(write.key);
  }
  const std::optional<Bytes> size = single_put_size(write);
  const bool is_skipped = skips_parts && catalog::kind_of(write.key).has_draft;
  const bool is_part_list = is_skipped && replica::part_number_in(write.key) == 0;
  if (!size || is_part_list || receivers(writer, *size).empty())
    co_return co_await writer.replica->apply(context, write, replication);

  std::shared_ptr<replica::Spool> spool;
  if (is_skipped || *size > options.part_size) spool = co_await open_spool(*size);
  const Bytes memory = *size + kKeptOverhead;
  replication.is_kept =
      !spool && *size <= options.part_size && *kept_bytes_ + memory <= options.max_kept_bytes;
  const auto reservation =
      std::make_shared<BodyReservation>(kept_bytes_, replication.is_kept ? memory : 0);
  auto applying = spool ? apply_spooling(context, writer, write, replication, *spool)
                        : writer.replica->apply(context, write, replication);
  GODWIT_CO_TRY(replica::Written written, co_await std::move(applying));
  if (written.object && (spool ? spool->is_complete() : replication.is_kept)) {
    reservation->body = written.object;
    replica::KeptObject kept{.object = {reservation, written.object.get()}};
    if (spool) kept.spools.push_back(spool);
    for (replica::KeptBodies* const bodies : receivers(writer, *size))
      bodies->add(write.key, written.stamp.dot, kept, world_.mono_now());
  }
  if (spool || !replication.is_pushed || *size > replica::kMaxPushedSize) written.object.reset();
  co_return written;
}

/// Returns the KeptBodies of the stores that would download an object of `size` bytes.
std::vector<replica::KeptBodies*> BodyRelay::receivers(const Member& writer, Bytes size) const {
  std::vector<replica::KeptBodies*> bodies;
  for (Member* const target : replicas_.members()) {
    if (would_download(*target, writer, size))
      bodies.push_back(&target->replica->applier().kept_bodies());
  }
  return bodies;
}

/// Returns an empty spool for a body of `size` bytes, or null if the body cannot be spooled.
asio::awaitable<std::shared_ptr<replica::Spool>> BodyRelay::open_spool(Bytes size) {
  const GroupOptions& options = replicas_.options();
  const auto encrypts = [](const Member* member) {
    return member->replica->store().capabilities().encrypts;
  };
  const Bytes charge = std::max(size, kMinSpoolCharge);
  if (*spooled_bytes_ + charge > options.max_spooled_bytes) co_return nullptr;
  if (std::ranges::any_of(replicas_.members(), encrypts)) co_return nullptr;
  const auto reservation = std::make_shared<BodyReservation>(spooled_bytes_, charge);
  const auto spool = std::make_shared<replica::Spool>(world_, spool_threads_, size);
  reservation->body = spool;
  const auto created =
      co_await spool->create(options.data_dir, *spooled_bytes_ + DiskReserve::kMaxSize);
  replicas_.failures().report({"keep a body in data_dir, which is therefore downloaded", ""},
                              created);
  if (!created) co_return nullptr;
  co_return std::shared_ptr<replica::Spool>(reservation, spool.get());
}

/// Gives the object of a completed upload to each store for which all its parts are spooled.
void BodyRelay::join_parts(const Member& writer, const replica::ClientWrite& write,
                           const replica::Written& written) {
  const transfer::Uploaded& upload = *write.upload();
  replica::PushedObject object = *written.object;
  object.md5 = upload.etag;
  for (replica::KeptBodies* const bodies : receivers(writer, upload.size())) {
    replica::KeptObject joined{.object = std::make_shared<const replica::PushedObject>(object)};
    for (const transfer::UploadedPart& part : upload.parts) {
      const replica::KeptObject* const kept = bodies->find(replica::part_key(upload.id, part));
      if (kept != nullptr && !kept->spools.empty()) joined.spools.push_back(kept->spools.front());
    }
    if (joined.spools.size() == upload.parts.size())
      bodies->add(write.key, written.stamp.dot, std::move(joined), world_.mono_now());
  }
}

}  // namespace godwit::group
