#include "replica/stager.h"

#include "base/checksum.h"
#include "store/etag.h"
#include "store/objects.h"
#include "transfer/block_checksums.h"
#include "world/io_threads.h"

namespace godwit::log {
namespace {

/// Returns the ETag of a body that no store has checked.
Result<std::string> inline_etag(const transfer::PrefetchedBody& bytes) {
  const std::string& declared = bytes.rest.etag;
  const auto content = ContentEtag::parse(declared);
  if (!declared.empty() && (!content || content->parts > 0)) return declared;
  std::string etag = to_hex(md5(as_bytes(bytes.begun)));
  if (declared.empty() || etag == declared) return etag;
  return fail(Error(Code::corrupted, "the data does not match its MD5").with(Outcome::not_applied));
}

}  // namespace

// A part never gets a name. A full store must refuse the body now, and not at the install.
bool Stager::stays_inline(const std::string& key, const transfer::PrefetchedBody& bytes) const {
  return replica::kind_of(key).is_user_data && !parts_.installer.is_store_full() &&
         bytes.is_whole && bytes.begun.size() <= max_inline_size_;
}

Task<StagedBody> Stager::stage(const Context& context, const Destination& to,
                               transfer::PrefetchedBody& bytes) {
  const bool is_inline = stays_inline(to.key, bytes);
  StagedBody staged;
  staged.body.set_id(to.id);
  staged.location.set_id(to.id);
  staged.location.set_key(to.key);
  transfer::BlockChecksums checksums;
  const auto hash = [&] { checksums.update(as_bytes(bytes.begun)); };
  if (bytes.begun.size() < kMinIoJobSize) {
    hash();
  } else {
    co_await run_on_io_thread(world_, bytes.begun.size(), hash);
  }

  std::optional<KeyLocks::Held> name;
  if (is_inline) {
    GODWIT_CO_TRY(staged.etag, inline_etag(bytes));
    staged.inline_bytes = bytes.begun;
    staged.location.mutable_spare_segment();  // The journal knows the place.
  } else {
    std::optional<transfer::BlockHashingBody> hashed;
    Body* const rest = bytes.rest.body;
    if (!bytes.is_whole) bytes.rest.body = &hashed.emplace(*rest, checksums);
    auto written = co_await upload(context, to, bytes, staged.location, name);
    bytes.rest.body = rest;
    if (!written) co_return fail(std::move(written).error().with(Outcome::not_applied));
    staged.etag = bytes.rest.etag.empty() ? written->etag : bytes.rest.etag;
  }
  staged.body.set_size(checksums.size());
  staged.location.set_size(checksums.size());
  staged.body.set_block_checksums(checksums.encode());
  if (is_inline) co_return staged;
  auto abandon = std::bind_front(&Installer::abandon, &parts_.installer, staged.location);
  staged.object = std::make_unique<StagedObject>(std::move(abandon), std::move(name));
  co_return staged;
}

/// Sets `held` if the body gets the name of its key.
Task<PutResult> Stager::upload(const Context& context, const Destination& to,
                               transfer::PrefetchedBody& bytes, format::Location& location,
                               std::optional<KeyLocks::Held>& held) {
  Installer& installer = parts_.installer;
  const Metadata metadata = with_body_id(to.metadata, to.id);
  GODWIT_CO_TRY(auto name, co_await installer.reserve_name(context, location.key()));
  if (!to.is_current) name.reset();
  if (name && !bytes.is_whole) {
    // A stream cannot be sent again if the name turns out to be taken.
    GODWIT_CO_TRY(const auto taken, co_await head_if_exists(context, parts_.store, location.key()));
    if (taken) name.reset();
  }
  if (name) {
    location.set_size(bytes.is_whole ? bytes.begun.size() : bytes.rest.size.value_or(0));
    // The next owner of a shared catalog then needs no scan in order to find the object.
    const bool announces = parts_.catalog.is_remote();
    if (announces) GODWIT_CO_CHECK(co_await parts_.catalog.announce(context, location, true));
    const Condition condition =
        parts_.store.capabilities().put_if_absent ? Condition::absent : Condition::none;
    const auto request = [&](const Context& guarded) {
      return transfer::put_body(guarded, parts_.store, location.key(), bytes,
                                {metadata, condition});
    };
    auto written = co_await installer.change_name(context, location.key(), request);
    if (written) {
      location.set_has_name(true);
      location.set_store_etag(written->etag);
      held.emplace(*std::move(name));
      co_return written;
    }
    const bool is_rejected = written.error().outcome() == Outcome::not_applied;
    // The installer will recognize the body after a late arrival, and delete the body.
    if (!is_rejected) installer.abandon(location);
    if (is_rejected && announces)
      GODWIT_CO_CHECK(co_await parts_.catalog.announce(context, location, false));
    // The name is taken or refused, which need not concern the client.
    const bool tries_spare =
        is_rejected && bytes.is_whole && !parts_.run.error() && context.check();
    if (!tries_spare) co_return written;
  }
  const std::string spare = parts_.bodies.new_spare(location);
  location.set_spare_object(spare);
  auto written = co_await transfer::put_body(context, parts_.store, spare, bytes, {metadata});
  if (!written) installer.discard(spare, installer.record_failure(written.error()));
  co_return written;
}

}  // namespace godwit::log
