#include "replication/primary_replica.h"

#include <utility>

namespace godwit::replication {
namespace {

Result<WriteOptions> translate(const godwit::WriteOptions& options) {
  if (!options.region.empty()) {
    return fail(Error(Code::unsupported, "the primary takes all writes, whatever their region")
                    .with_hint("leave out the region, or choose the topology multi_primary"));
  }
  if (options.time) {
    return fail(Error(Code::unsupported, "the primary itself says when a write was made")
                    .with_hint("leave out the time, or choose the topology multi_primary"));
  }
  if (options.merge) {
    return fail(Error(Code::unsupported, "a put replaces what the primary has")
                    .with_hint("leave out merge, or choose a topology without a primary"));
  }
  return WriteOptions{.metadata = options.metadata,
                      .expected = options.expected,
                      .mode = options.mode,
                      .priority = options.priority,
                      .receipt = options.receipt};
}

ReadOptions translate(const godwit::ReadOptions& options) {
  return {.preference = options.preference,
          .from = options.from,
          .region = options.region,
          .range = options.range,
          .at_least = options.at_least};
}

}  // namespace

Task<Receipt> PrimaryReplica::put(const Context& context, const std::string& key,
                                  const transfer::Incoming& body,
                                  const godwit::WriteOptions& options) {
  GODWIT_CO_TRY(const WriteOptions how, translate(options));
  co_return co_await group_->put(context, key, body, how);
}

Task<Receipt> PrimaryReplica::remove(const Context& context, const std::string& key,
                                     const godwit::WriteOptions& options) {
  GODWIT_CO_TRY(const WriteOptions how, translate(options));
  co_return co_await group_->remove(context, key, how);
}

Task<topology::Answer> PrimaryReplica::get(const Context& context, const std::string& key,
                                           const godwit::ReadOptions& options) {
  const ReadOptions how = translate(options);
  co_return co_await group_->get(context, key, how);
}

Task<Head> PrimaryReplica::head(const Context& context, const std::string& key,
                                const godwit::ReadOptions& options) {
  const ReadOptions how = translate(options);
  co_return co_await group_->head(context, key, how);
}

std::unique_ptr<Listing> PrimaryReplica::list(const ListOptions& range,
                                              const godwit::ReadOptions& options) {
  return group_->list(range, translate(options));
}

GroupStatus PrimaryReplica::status() const {
  return {.name = name_,
          .at = world_.wall_now(),
          .primary = group_->primary(),
          .primary_region = group_->primary_region(),
          .primary_health = group_->primary_health(),
          .epoch = group_->epoch(),
          .unsettled = group_->unsettled(),
          .being_written = group_->being_written(),
          .writes_degraded = group_->metrics().writes_degraded,
          .refusal = group_->refusal(),
          .failover_hold = group_->failover_hold(),
          .failover_is_paused = group_->failover_is_paused(),
          .targets = group_->status()};
}

}  // namespace godwit::replication
