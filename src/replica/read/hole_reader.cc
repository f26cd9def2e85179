#include "replica/read/hole_reader.h"

#include <utility>

namespace godwit::replica {

Task<ReadResult> read_hole(const Context& context, const ReplicaCore& core, const Fetcher& fetcher,
                           const std::string& key, const catalog::KeyState& state,
                           const GetOptions* options) {
  const auto version = core.winner(state.record.versions);
  if (!version) co_return no_such_object();
  GetResult object{.body = std::make_unique<MemoryBody>(std::string())};
  if (has_body(key, *version)) {
    BodyFinder finder = state.stored.is_hole() ? fetcher.search(key, *version)
                                               : BodyFinder(core, nullptr, key, *version);
    while (true) {
      GODWIT_CO_TRY(const FoundBody found, co_await finder.next(context));
      object.info = found.object;
      if (options == nullptr) break;
      GODWIT_CO_CHECK(resolve_range(*options, found.object.size));
      Store& store = found.replica->store();
      auto verification = fetcher.verification(context, key, *version, found.object,
                                               IfDamaged::read_elsewhere, found.replica);
      const GetOptions sent = transfer::widened(*options, verification.expected.crcs);
      Result<GetResult> got = co_await store.get(context, found.object.key, sent);
      core.report("read a hole from another store", got);
      if (!got || got->info.etag != found.object.etag) continue;
      const transfer::AnsweredGet answered{store, found.object.key, sent, found.object.etag};
      if (!co_await verify_range(context, answered, *got, *options, std::move(verification)))
        continue;
      object.body = std::move(got->body);
      break;
    }
    core.world.mark("a hole is read from another store");
  }
  const auto stamp = core.stamp(object.info, key);
  std::string region =
      stamp && stamp->dot == version->dot ? stamp->version.region : core.options.region;
  object.info.key = key;
  set_public_attributes(object.info, *version);
  co_return ReadResult{std::move(object), public_version(*version, std::move(region))};
}

}  // namespace godwit::replica
