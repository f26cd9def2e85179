#include "group/body_relay.h"

#include <algorithm>
#include <utility>

#include "replica/format/upload_state.h"

namespace godwit::group {
namespace {

/// Returns the size of the object of `write`, if the client supplies a body of known size.
std::optional<Bytes> relayed_size(const replica::ClientWrite& write) {
  const transfer::PrefetchedBody* const body = write.body();
  if (body == nullptr || write.options.merge) return std::nullopt;
  if (catalog::kind_of(write.key).has_value_in_catalog) return std::nullopt;
  if (write.upload() != nullptr) return write.upload()->size();
  return body->is_whole ? body->begun.size() : body->rest.size;
}

/// Returns true if the store may receive a put's body in parts, which only a HEAD describes.
bool may_be_split(const replica::ClientWrite& write) {
  const transfer::Incoming& body = write.body()->rest;
  return write.is_streamed() && (!body.s3_etag || !body.part_sizes.empty());
}

/// Returns true if the local `target` would soon download an object of `size` bytes from `writer`.
bool would_download(const Member& target, const Member& writer, Bytes size) {
  if (&target == &writer || target.is_paused()) return false;
  const bool is_server_side =
      size > replica::kMaxStreamedSize &&
      transfer::same_service({writer.replica->store(), target.replica->store()});
  return !is_server_side && target.health.health() == Health::healthy;
}

bool copies_promptly(const ReplicaSet& replicas, const replica::Peer& node) {
  return node.has_synced() && !replicas.is_unavailable(node);
}

/// Executes the put `write` at `writer`, and copies the body to `spool`.
Task<replica::Written> apply_spooling(const Context& context, const Member& writer,
                                      const replica::ClientWrite& write,
                                      replica::Replication replication, replica::Spool& spool) {
  transfer::PrefetchedBody& body = *write.body();
  co_await spool.append(as_bytes(body.begun));
  if (body.is_whole) co_return co_await writer.replica->apply(context, write, replication);
  replica::SpoolingBody spooling(*body.rest.body, spool);
  Body* const source = std::exchange(body.rest.body, &spooling);
  Result<replica::Written> written = co_await writer.replica->apply(context, write, replication);
  body.rest.body = source;
  co_return written;
}

std::shared_ptr<const replica::PushedObject> without_body(const replica::PushedObject& object,
                                                          std::string etag) {
  return std::make_shared<const replica::PushedObject>(replica::PushedObject{
      .metadata = object.metadata, .md5 = std::move(etag), .modified = object.modified});
}

/// Returns the spools of all parts of `upload`, or none if `find_part` lacks a part.
template <class Find>
std::vector<std::shared_ptr<const replica::Spool>> spools_of(const transfer::Uploaded& upload,
                                                             const Find& find_part) {
  std::vector<std::shared_ptr<const replica::Spool>> spools;
  for (const transfer::UploadedPart& part : upload.parts) {
    const replica::KeptObject* const kept = find_part(replica::part_key(upload.id, part));
    if (kept == nullptr || kept->spools.empty()) return {};
    spools.push_back(kept->spools.front());
  }
  return spools;
}

}  // namespace

/// The readers that would download a body from the writer's store.
struct BodyRelay::Readers {
  std::vector<replica::KeptBodies*> stores;  ///< of this node
  replica::RecentBodies* recent = nullptr;   ///< set for other nodes, and for the writer itself
  bool await_completion = false;  ///< the body is a part, and is read when the upload ends

  [[nodiscard]] bool empty() const { return stores.empty() && recent == nullptr; }
};

Task<replica::Written> BodyRelay::apply(const Context& context, const Member& writer,
                                        const replica::ClientWrite& write,
                                        replica::Replication replication) {
  if (write.upload() != nullptr) co_return co_await complete(context, writer, write, replication);
  if (replica::is_any<replica::Delete>(write.operation)) {
    for (Member* const member : replicas_.members())
      member->replica->applier().kept_bodies().forget(write.key);
  }
  if (readers_of(writer, write).empty())
    co_return co_await writer.replica->apply(context, write, replication);
  release_copied_bodies(replicas_, writer);
  co_return co_await put(context, writer, write, replication);
}

BodyRelay::Readers BodyRelay::readers_of(const Member& writer,
                                         const replica::ClientWrite& write) const {
  const bool is_embedded = writer.replica->store().capabilities().no_late_writes;
  if (is_embedded || writer.is_paused()) return {};
  replica::Applier& applier = writer.replica->applier();
  const std::optional<Bytes> size = relayed_size(write);
  const bool has_draft = catalog::kind_of(write.key).has_draft;
  const bool is_part = has_draft && replica::part_number_in(write.key) != 0;
  if (!size || (has_draft && !is_part && applier.skips_uploads())) return {};

  Readers readers;
  for (Member* const target : replicas_.members()) {
    if (!may_be_split(write) && would_download(*target, writer, *size))
      readers.stores.push_back(&target->replica->applier().kept_bodies());
  }
  const auto copies = [this](const replica::Peer* node) {
    return copies_promptly(replicas_, *node);
  };
  if (std::ranges::any_of(replicas_.options().remote, copies) ||
      (is_part && applier.assembler().downloads_parts()))
    readers.recent = &applier.recent_bodies();
  readers.await_completion = is_part && (applier.skips_uploads() || readers.recent != nullptr);
  return readers;
}

/// Executes a put that has readers, and keeps the body if there is room.
Task<replica::Written> BodyRelay::put(const Context& context, const Member& writer,
                                      const replica::ClientWrite& write,
                                      replica::Replication replication) {
  replica::BodySpace& space = *writer.body_space;
  replica::KeptObject kept{
      .entry_memory = space.reserve_entry(replica::entry_size(write.key, write.options.metadata))};
  if (!kept.entry_memory) co_return co_await writer.replica->apply(context, write, replication);

  const Bytes size = *relayed_size(write);
  const bool is_small = size <= replicas_.options().part_size;
  const bool fits_push = replication.is_pushed && size <= replica::kMaxPushedSize;
  const bool is_in_push = fits_push && write.body()->is_whole;
  const bool prefers_disk = !is_small || readers_of(writer, write).await_completion;
  if (!prefers_disk) kept.body_memory = space.reserve_body(size);
  std::shared_ptr<replica::Spool> spool;
  const auto report = [this](const auto& result) {
    replicas_.failures().report({"keep a body in data_dir, which is therefore downloaded", ""},
                                result);
  };
  if (prefers_disk || (!kept.body_memory && !is_in_push)) {
    const auto opened = co_await space.open_spool(size);
    report(opened);
    spool = opened.value_or(nullptr);
    if (!spool && is_small) kept.body_memory = space.reserve_body(size);
  }

  replication.is_kept = kept.body_memory || (spool && fits_push);
  replication.is_spooled = spool && !fits_push;
  auto applying = spool ? apply_spooling(context, writer, write, replication, *spool)
                        : writer.replica->apply(context, write, replication);
  GODWIT_CO_TRY(replica::Written written, co_await std::move(applying));
  if (spool) report(spool->status());
  if (written.object && (spool ? spool->is_complete() : replication.is_kept)) {
    kept.object = spool ? without_body(*written.object, written.object->md5) : written.object;
    if (spool) kept.spools.push_back(spool);
    const Readers readers = readers_of(writer, write);
    const MonoTime now = world_.mono_now();
    for (replica::KeptBodies* const bodies : readers.stores)
      bodies->add(write.key, written.stamp.dot, kept, now);
    if (readers.recent != nullptr)
      readers.recent->add(write.key, written.stamp.dot, std::move(kept), written.etag, now);
  }
  if (!fits_push) written.object.reset();
  co_return written;
}

/// Completes an upload, and gives the object to each reader for which all parts are spooled.
Task<replica::Written> BodyRelay::complete(const Context& context, const Member& writer,
                                           const replica::ClientWrite& write,
                                           replica::Replication replication) {
  const transfer::Uploaded& upload = *write.upload();
  const bool skips_parts = writer.replica->applier().skips_uploads();
  replication.is_spooled = skips_parts || !replication.is_pushed;
  GODWIT_CO_TRY(replica::Written written,
                co_await writer.replica->apply(context, write, replication));
  const auto object = replication.is_spooled ? std::exchange(written.object, {}) : written.object;
  const Readers readers = readers_of(writer, write);
  if (!object || readers.empty()) co_return written;
  replica::KeptObject joined{.object = without_body(*object, upload.etag),
                             .entry_memory = writer.body_space->reserve_entry(
                                 replica::entry_size(write.key, object->metadata))};
  if (!joined.entry_memory) co_return written;
  const MonoTime now = world_.mono_now();
  for (replica::KeptBodies* const bodies : readers.stores) {
    joined.spools = spools_of(upload, std::bind_front(&replica::KeptBodies::find, bodies));
    if (skips_parts && !joined.spools.empty())
      bodies->add(write.key, written.stamp.dot, joined, now);
  }
  if (replica::RecentBodies* const recent = readers.recent) {
    joined.spools = spools_of(upload, std::bind_front(&replica::RecentBodies::find_part, recent));
    if (!joined.spools.empty())
      recent->add(write.key, written.stamp.dot, joined, written.assembled_etag, now);
  }
  co_return written;
}

void release_copied_bodies(const ReplicaSet& replicas, const Member& writer) {
  writer.replica->applier().recent_bodies().release([&replicas](catalog::Dot write) {
    return std::ranges::any_of(replicas.options().remote, [&](const replica::Peer* node) {
      return !node->self().clock.covers(write) && copies_promptly(replicas, *node);
    });
  });
}

}  // namespace godwit::group
