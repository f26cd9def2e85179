#include "node/core/origin.h"

#include "kv/rocks_engine.h"
#include "replica/catalog.h"
#include "replica/log/inspect.h"
#include "world/disk.h"

namespace godwit::node {
namespace {

std::optional<std::uint64_t> origin_of(const log::EpochEnds& history) {
  if (history.empty()) return std::nullopt;
  return history.messages().front().epoch_id();
}

Task<log::Catalog::Progress> read_progress(const Context& context, const std::string& directory) {
  if (!context.world().disk().stat(directory + "/CURRENT")) co_return log::Catalog::Progress();
  kv::RocksEngine engine;
  GODWIT_CO_TRY(const auto database, engine.open(directory, {}));
  log::Catalog catalog(context.world(), *database);
  co_return co_await catalog.progress(context);
}

}  // namespace

Task<std::optional<std::uint64_t>> origin_of_store(const Context& context, Store& store) {
  const Result<log::Tail> tail = co_await log::read_tail(context, store);
  if (!tail && (tail.error().code() == Code::not_found || tail.error().code() == Code::unsupported))
    co_return std::nullopt;
  GODWIT_CO_CHECK(tail);
  log::EpochEnds history(tail->checkpoint.history());
  for (const log::format::Segment& segment : tail->segments) {
    for (const log::format::Entry& entry : segment.entries()) history.extend(entry);
  }
  co_return origin_of(history);
}

Task<std::optional<std::uint64_t>> origin_of_catalog(const Context& context,
                                                     const std::string& directory) {
  GODWIT_CO_TRY(const log::Catalog::Progress progress, co_await read_progress(context, directory));
  co_return origin_of(progress.history);
}

Task<bool> is_catalog_of(const Context& context, const std::string& directory, const Store& store) {
  GODWIT_CO_TRY(const log::Catalog::Progress progress, co_await read_progress(context, directory));
  co_return progress.store == store.identity().location;
}

}  // namespace godwit::node
