#include "group/body_relay.h"

#include <algorithm>
#include <utility>

namespace godwit::group {
namespace {

/// An estimate of the memory for the key and the metadata of a kept object.
constexpr Bytes kKeptOverhead = 4 * kKiB;

/// Counts `size` bytes in `total` from before an object is received until its last copy has ended.
struct BodyReservation {
  BodyReservation(std::shared_ptr<Bytes> counter, Bytes bytes)
      : total(std::move(counter)), size(bytes) {
    *total += size;
  }
  BodyReservation(BodyReservation&&) = delete;
  ~BodyReservation() { *total -= size; }

  std::shared_ptr<Bytes> total;
  Bytes size;
  std::shared_ptr<const replica::PushedObject> object;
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

}  // namespace

Task<replica::Written> BodyRelay::apply(const Context& context, const Member& writer,
                                        const replica::ClientWrite& write,
                                        replica::Replication replication) {
  const GroupOptions& options = replicas_.options();
  const std::optional<Bytes> size = single_put_size(write);
  const auto wants_body = [&](const Member* target) {
    return would_download(*target, writer, *size);
  };
  replication.is_kept = size && *size <= options.part_size &&
                        *kept_bytes_ + *size + kKeptOverhead <= options.max_kept_bytes &&
                        std::ranges::any_of(replicas_.members(), wants_body);
  if (!replication.is_kept) co_return co_await writer.replica->apply(context, write, replication);

  const auto reservation = std::make_shared<BodyReservation>(kept_bytes_, *size + kKeptOverhead);
  GODWIT_CO_TRY(replica::Written written,
                co_await writer.replica->apply(context, write, replication));
  if (!written.object) co_return written;
  reservation->object = written.object;
  const std::shared_ptr<const replica::PushedObject> counted(reservation, written.object.get());
  for (Member* const target : replicas_.members()) {
    if (!wants_body(target)) continue;
    target->replica->applier().kept_bodies().add(write.key, written.stamp.dot, counted,
                                                 context.world().mono_now());
  }
  if (!replication.is_pushed || *size > replica::kMaxPushedSize) written.object.reset();
  co_return written;
}

}  // namespace godwit::group
