#include "replication/target_writer.h"

#include <utility>

#include "replication/delivery.h"
#include "replication/store_probe.h"

namespace godwit::replication {
namespace {

using journal::Change;
using transfer::Precondition;

/// A body is on its way while it lives.
class Moving {
 public:
  explicit Moving(Engine& engine) : engine_(engine) {
    engine_.counts.moving.begin(engine_.world.mono_now());
  }
  Moving(Moving&&) = delete;
  ~Moving() { engine_.counts.moving.end(engine_.world.mono_now()); }

 private:
  Engine& engine_;
};

}  // namespace

Precondition TargetWriter::still(const std::optional<ObjectInfo>& there) const {
  if (!puts_if_.value_or(true)) return {};
  return unchanged(*target_.store, there);
}

Task<Arrived> TargetWriter::put(const Context& context, const std::string& key, const Sides& sides,
                                const std::optional<Version>& as) {
  auto arrived = co_await put_expecting(context, key, sides, as);
  const bool conditional = sides.at_target.condition != Condition::none;
  const bool at_target = !arrived && arrived.error().where().store == target_.store->identity().url;
  if (!conditional || !at_target) co_return arrived;
  const Code code = arrived.error().code();
  const bool changed = code == Code::precondition_failed;
  const bool refuses = code == Code::unsupported && !puts_if_;  // which was not tried yet
  if (!changed && !refuses) co_return arrived;
  if (refuses) puts_if_ = false;
  if (changed) engine_.world.mark("a target has changed since it was looked at");
  co_return Arrived{.outdated = true};
}

Task<Arrived> TargetWriter::put_expecting(const Context& context, const std::string& key,
                                          const Sides& sides, const std::optional<Version>& as) {
  const ObjectInfo& primary = *sides.primary;
  Arrived arrived{
      .version = as.value_or(version_of(primary)), .bytes = primary.size, .moved = true};
  const RecentPuts::Put* recent = engine_.recent.find(key, arrived.version);
  if (recent != nullptr && recent->version == arrived.version) {
    co_return co_await put_recent(context, key, *recent, sides.at_target);
  }
  const Moving moving(engine_);
  known_.removed(key);
  const CancelScope until_paused(context, target_.bodies.token());
  GODWIT_CO_TRY(const bool completed, co_await complete_draft(until_paused.context(), key, sides));
  if (completed) co_return arrived;
  transfer::Annotate annotate;
  // Others may put theirs in its place before it is read.
  if (as || !carries_version(primary) || engine_.config.detection.others_write) {
    annotate = [as, &primary](const ObjectInfo& source, PutOptions& copy) {
      const bool is_other = source.etag != primary.etag;
      mark_copy(source, is_other ? std::nullopt : as, copy.metadata);
    };
  }
  auto copier = copies_.between({.source = *engine_.primary, .target = *target_.store},
                                annotate ? &annotate : nullptr);
  const ListEntry entry = row_of(primary);
  GODWIT_CO_TRY(arrived.bytes,
                co_await copier.copy(until_paused.context(), entry, key, sides.at_target));
  co_return arrived;
}

/// Makes visible what was sent to the target while the primary took it; copies what is missing of
/// it. False when there is nothing of that.
Task<bool> TargetWriter::complete_draft(const Context& context, const std::string& key,
                                        const Sides& sides) {
  const ObjectInfo& primary = *sides.primary;
  const Drafts::Name name{
      .target = target_.config.name, .key = key, .version = version_of(primary)};
  const auto draft = engine_.drafts.take(name);
  if (!draft) co_return false;
  const auto sent = co_await draft->upload.until_sent(context);
  if (sent && draft->whole) co_return co_await show_draft(context, name, draft, sides.at_target);
  if (auto wanted = context.check(); !wanted) {
    engine_.drafts.free(draft);
    co_return std::unexpected(std::move(wanted).error());
  }
  co_await draft->upload.stop();
  const auto id = draft->upload.id();
  if (!id) co_return false;
  auto copier = copies_.between({.source = *engine_.primary, .target = *target_.store});
  engine_.world.mark("a copy goes on from a draft");
  const transfer::UploadState begun{.source_etag = primary.etag,
                                    .size = primary.size,
                                    .part_size = draft->part_size,
                                    .metadata = transfer::fingerprint(primary.metadata),
                                    .upload_id = *id};
  GODWIT_CO_CHECK(co_await copier.go_on(context, key, key, begun, sides.at_target));
  co_return true;
}

/// False: the target does not take it so.
Task<bool> TargetWriter::show_draft(const Context& context, const Drafts::Name& name,
                                    const std::shared_ptr<Drafts::Draft>& draft,
                                    const Precondition& at_target) {
  auto stored = co_await draft->upload.complete(context, at_target);
  if (stored) {
    engine_.world.mark("a draft is made visible");
    known_.put(name.key, name.version, std::move(stored->etag));
    co_return true;
  }
  const bool again = stored.error().retry() == Retry::later && target_.takes_deliveries();
  if (again) {
    engine_.drafts.put_back(name, draft);
  } else {
    engine_.drafts.free(draft);
  }
  // What may have become visible, or may yet, is for the caller to know.
  const bool unknown = stored.error().outcome() == Outcome::unknown;
  if (again || unknown) co_return std::unexpected(std::move(stored).error());
  co_return false;
}

Task<bool> TargetWriter::remove(const Context& context, const std::string& key,
                                const Sides& sides) {
  const Result<void> removed = co_await remove_expecting(context, key, sides.at_target.etag);
  if (removed) {
    known_.removed(key);
    co_return true;
  }
  const Code code = removed.error().code();
  const bool changed = code == Code::precondition_failed;
  const bool refuses = code == Code::unsupported && !removes_if_;
  if (!changed && !refuses) co_return fail(Error(removed.error()));
  if (refuses) removes_if_ = false;
  if (changed) engine_.world.mark("a target has changed since it was looked at");
  co_return false;
}

/// `etag`: of the object that is to go. Where the store knows no such condition, whatever is there.
Task<void> TargetWriter::remove_expecting(const Context& context, const std::string& key,
                                          const std::string& etag) {
  RemoveOptions options;
  const bool can = target_.store->capabilities().remove_if_match;
  if (removes_if_.value_or(can)) options.if_match = etag;
  co_return co_await remove_one(context, *target_.store, key, options);
}

Task<Arrived> TargetWriter::remove_known(const Context& context, const journal::Write& write) {
  const std::string etag = known_.etag_of(write.key);
  known_.removed(write.key);
  GODWIT_CO_CHECK(co_await remove_expecting(context, write.key, etag));
  engine_.world.mark("a removal is made without a look");
  co_return Arrived{.version = write.version, .moved = true};
}

Task<Arrived> TargetWriter::put_recent(const Context& context, const std::string& key,
                                       const RecentPuts::Put& recent,
                                       const Precondition& expected) {
  const Moving moving(engine_);
  const auto held = recent.body;  // the cache may let go of it meanwhile
  const Version version = recent.version;
  ViewBody body(as_bytes(*held));
  const Upload upload{.body = &body, .size = held->size()};
  const PutOptions options{
      .metadata = recent.metadata, .condition = expected.condition, .etag = expected.etag};
  GODWIT_CO_TRY(PutResult stored, co_await target_.store->put(context, key, upload, options));
  known_.put(key, version, std::move(stored.etag));
  co_return Arrived{.version = version, .bytes = held->size(), .moved = true};
}

Task<Arrived> TargetWriter::copy(const Context& context, const journal::Write& write,
                                 const ListEntry& row, const Precondition& expected) {
  const std::string& key = write.key;
  // What others have written says of no version itself.
  std::optional<Version> as;
  if (write.change == Change::noticed) as = write.version;
  const transfer::Annotate annotate = [&as](const ObjectInfo& source, PutOptions& copy) {
    if (!carries_version(source)) mark_copy(source, as, copy.metadata);
  };
  auto copier = copies_.between({.source = *engine_.primary, .target = *target_.store}, &annotate);
  const Bytes most = engine_.config.part_size;
  if (!copier.goes_in_one_put(row)) {
    co_return fail(Error(Code::precondition_failed, "it goes in parts")
                       .at(location_of(*engine_.primary, "get", key)));
  }
  const auto fits = [&](const ObjectInfo& found) {
    engine_.last_seen.met(key, found);
    const bool whole = found.size <= most && copier.goes_in_one_put(row_of(found));
    if (!whole || write.change == Change::compare) return whole;
    // What is the same already is left as it is.
    if (write.change == Change::noticed) {
      return is_of_others(found) && found.etag != expected.etag && !was_replaced(write, found.etag);
    }
    return carries_version(found) && version_of(found) >= write.version;
  };
  const transfer::CopyGuard guard{.target = expected, .fits = fits};
  const Moving moving(engine_);
  const CancelScope until_paused(context, target_.bodies.token());
  GODWIT_CO_TRY(transfer::Copied copied,
                co_await copier.copy_if(until_paused.context(), row, key, guard));
  engine_.world.mark("a copy is made without a look");
  const Version version = as.value_or(version_of(copied.source));
  known_.put(key, version, std::move(copied.etag));
  co_return Arrived{.version = version, .bytes = copied.source.size, .moved = true};
}

Task<Bytes> TargetWriter::copy_back(const Context& context, const ObjectInfo& there,
                                    const std::optional<ObjectInfo>& ours) {
  auto copier = copies_.between({.source = *target_.store, .target = *engine_.primary});
  const ListEntry entry = row_of(there);
  Precondition still;
  if (engine_.config.detection.others_write) still = unchanged(*engine_.primary, ours);
  auto copied = co_await copier.copy(context, entry, there.key, still);
  const bool refuses = !copied && copied.error().code() == Code::unsupported;
  if (refuses) copied = co_await copier.copy(context, entry, there.key);
  co_return copied;
}

asio::awaitable<void> TargetWriter::try_conditions(const Context& context) {
  const Capabilities& can = target_.store->capabilities();
  if (!can.put_if_absent) puts_if_ = false;
  if (!can.remove_if_match) removes_if_ = false;
  if (!removes_if_) {
    const auto kept = co_await keeps_removal_conditions(context, *target_.store);
    if (kept) removes_if_ = *kept;
  }
  if (puts_if_) co_return;
  const Marker marker = engine_.marker_of(target_.config.name);
  const auto kept = co_await keeps_conditions(context, engine_.markers, *target_.store, marker);
  if (kept) puts_if_ = *kept;
  if (!kept && kept.error().code() == Code::unsupported) puts_if_ = false;
}

}  // namespace godwit::replication
