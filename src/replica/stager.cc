#include "replica/stager.h"

#include "base/checksum.h"
#include "store/etag.h"
#include "store/objects.h"
#include "store/receive.h"
#include "transfer/block_checksums.h"
#include "world/io_threads.h"

namespace godwit::log {
namespace {

constexpr Duration kInstallPatience = std::chrono::seconds(20);

/// Returns the ETag of a body that no store has checked.
Result<std::string> inline_etag(const transfer::PrefetchedBody& bytes) {
  const std::string& declared = bytes.rest.etag;
  const auto content = ContentEtag::parse(declared);
  if (!declared.empty() && (!content || content->parts > 0)) return declared;
  std::string etag = to_hex(md5(as_bytes(bytes.begun)));
  if (declared.empty() || etag == declared) return etag;
  return fail(Error(Code::corrupted, "the data does not match its MD5").with(Outcome::not_applied));
}

StagedBody without_content(const Destination& to) {
  StagedBody staged;
  staged.body.set_id(to.id);
  staged.location.set_id(to.id);
  staged.location.set_key(to.key);
  return staged;
}

void set_checksums(StagedBody& staged, const transfer::BlockChecksums& checksums) {
  staged.body.set_size(checksums.size());
  staged.location.set_size(checksums.size());
  staged.body.set_block_checksums(checksums.encode());
}

}  // namespace

bool affects_any_write(const Error& error) {
  const Code code = error.code();
  return code == Code::timed_out || code == Code::cancelled || code == Code::throttled ||
         code == Code::no_space;
}

// A part never gets a name. A full store must refuse the body now, and not at the install.
bool Stager::stays_inline(const std::string& key, const transfer::PrefetchedBody& bytes) const {
  return replica::kind_of(key).is_user_data && !parts_.installer.is_store_full() &&
         bytes.is_whole && bytes.begun.size() <= max_inline_size_;
}

Task<StagedBody> Stager::stage(const Context& context, const Destination& to,
                               transfer::PrefetchedBody& bytes) {
  transfer::BlockChecksums checksums;
  const auto hash = [&] { checksums.update(as_bytes(bytes.begun)); };
  if (bytes.begun.size() < kMinIoJobSize) {
    hash();
  } else {
    co_await run_on_io_thread(world_, bytes.begun.size(), hash);
  }

  if (stays_inline(to.key, bytes)) {
    StagedBody staged = without_content(to);
    GODWIT_CO_TRY(staged.etag, inline_etag(bytes));
    staged.inline_bytes = bytes.begun;
    staged.location.mutable_spare_segment();  // The journal knows the place.
    set_checksums(staged, checksums);
    co_return staged;
  }
  std::optional<transfer::BlockHashingBody> hashed;
  Body* const rest = bytes.rest.body;
  if (!bytes.is_whole) bytes.rest.body = &hashed.emplace(*rest, checksums);
  const auto put = [&](const Context& each, const std::string& name, const PutOptions& options) {
    return transfer::put_body(each, parts_.store, name, bytes, options);
  };
  const Writer writer{bytes.is_whole ? bytes.begun.size() : bytes.rest.size.value_or(0),
                      bytes.is_whole, checksums, put};
  Result<StagedBody> staged = co_await upload(context, to, writer);
  bytes.rest.body = rest;
  if (staged && !bytes.rest.etag.empty()) staged->etag = bytes.rest.etag;
  co_return staged;
}

Task<StagedBody> Stager::copy(const Context& context, const Destination& to,
                              const transfer::Incoming& wanted, const StagedBody* unapplied) {
  Result<Source> source;
  if (unapplied != nullptr && unapplied->object) {
    source = Source{unapplied->body, unapplied->location};
  } else {
    source = co_await find_source(context, wanted.origin->body_id);
  }
  Result<StagedBody> staged = source ? Result<StagedBody>() : fail(source.error());
  if (source)
    staged = co_await copy_source(context, to, *source, wanted.origin->range, wanted.etag);
  if (staged) co_return staged;
  Error error = std::move(staged).error();
  if (!affects_any_write(error))
    error = Error(Code::unsupported, "the store cannot copy the source by itself").caused_by(error);
  co_return fail(std::move(error).with(Outcome::not_applied));
}

Task<Stager::Source> Stager::find_source(const Context& context, const std::string& id) {
  GODWIT_CO_TRY(auto location, co_await parts_.catalog.locate(context, id));
  // A service cannot copy an upload before its parts have become one object.
  if (location && location->has_spare_parts() && !location->has_name()) {
    const Context limited = context.with_timeout(kInstallPatience);
    std::ignore = co_await parts_.installer.wait_until_done(limited, location->key());
    GODWIT_CO_TRY(location, co_await parts_.catalog.locate(context, id));
  }
  if (!location || !has_place(*location) || location->is_damaged()) co_return no_such_object();
  GODWIT_CO_TRY(auto content, co_await parts_.catalog.content_of(context, *location));
  if (!content) co_return no_such_object();
  co_return Source{*std::move(content), *std::move(location)};
}

// The copy inherits the checksums of its source, so damage stays visible without a download. A
// directory reads for free, and so verifies the source before a rename deletes the other copies.
Task<StagedBody> Stager::copy_source(const Context& context, const Destination& to,
                                     const Source& source, ByteRange range, std::string md5) {
  const auto checksums =
      transfer::BlockChecksums::decode(source.content.block_checksums()).slice(range);
  Result<StagedBody> staged;
  if (checksums && !parts_.store.capabilities().no_late_writes &&
      parts_.bodies.can_copy_range(source.location, range, md5)) {
    world_.mark("a service copies a client's object by itself");
    const auto copy = [&](const Context& each, const std::string& name, const PutOptions& options) {
      return parts_.bodies.copy_range(each, source.location, range, name, options.metadata, md5);
    };
    const Writer writer{range.size, /*is_repeatable=*/false, *checksums, copy};
    staged = co_await upload(context, to, writer);
  } else {
    const auto part = range.size == source.content.size() ? std::nullopt : std::optional(range);
    GODWIT_CO_TRY(const GetResult object,
                  co_await parts_.bodies.open(context, source.content, source.location, part));
    HashedUpload hashed(world_, {object.body.get(), range.size}, md5.empty());
    transfer::PrefetchedBody bytes{{hashed.upload().body, range.size, /*s3_etag=*/true, md5}};
    staged = co_await stage(context, to, bytes);
    if (staged) md5 = co_await hashed.md5_or(md5);
    if (staged && checksums)
      set_checksums(*staged, *checksums);  // All stores need the same blocks.
  }
  if (staged) staged->etag = md5;
  co_return staged;
}

/// Returns a body with the store's ETag.
Task<StagedBody> Stager::upload(const Context& context, const Destination& to,
                                const Writer& writer) {
  StagedBody staged = without_content(to);
  staged.location.set_size(writer.size);
  std::optional<KeyLocks::Held> name;
  auto written = co_await write_object(context, to, writer, staged.location, name);
  if (!written) co_return fail(std::move(written).error().with(Outcome::not_applied));
  staged.etag = written->etag;
  set_checksums(staged, writer.checksums);
  auto abandon = std::bind_front(&Installer::abandon, &parts_.installer, staged.location);
  staged.object = std::make_unique<StagedObject>(std::move(abandon), std::move(name));
  co_return staged;
}

/// Sets `held` if the body gets the name of its key.
Task<PutResult> Stager::write_object(const Context& context, const Destination& to,
                                     const Writer& writer, format::Location& location,
                                     std::optional<KeyLocks::Held>& held) {
  Installer& installer = parts_.installer;
  const Metadata metadata = with_body_id(to.metadata, to.id);
  GODWIT_CO_TRY(auto name, co_await installer.reserve_name(context, location.key()));
  if (!to.is_current) name.reset();
  if (name && !writer.is_repeatable) {
    // A stream cannot be sent again if the name turns out to be taken.
    GODWIT_CO_TRY(const auto taken, co_await head_if_exists(context, parts_.store, location.key()));
    if (taken) name.reset();
  }
  if (name) {
    // The next owner of a shared catalog then needs no scan in order to find the object.
    const bool announces = parts_.catalog.is_remote();
    if (announces) GODWIT_CO_CHECK(co_await parts_.catalog.announce(context, location, true));
    const Condition condition =
        parts_.store.capabilities().put_if_absent ? Condition::absent : Condition::none;
    const PutOptions options{metadata, condition};
    const auto request = [&](const Context& guarded) {
      return writer.write(guarded, location.key(), options);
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
        is_rejected && writer.is_repeatable && !parts_.run.error() && context.check();
    if (!tries_spare) co_return written;
  }
  const std::string spare = parts_.bodies.new_spare(location);
  location.set_spare_object(spare);
  const PutOptions options{metadata};
  auto written = co_await writer.write(context, spare, options);
  if (!written) installer.discard(spare, installer.record_failure(written.error()));
  co_return written;
}

}  // namespace godwit::log
