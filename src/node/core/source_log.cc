#include "node/core/source_log.h"

#include <fmt/core.h>

#include "mesh/merged_values.h"
#include "node/config/plan.h"
#include "replica/decide/attributes.h"
#include "replica/decide/decide.h"

namespace godwit::node {
namespace {

struct StoreVersions {
  log::ReadOnlyReplica* store = nullptr;
  mesh::KeyVersions state;
};

/// Returns the states of `key` at `quorum` complete stores. Errors: unavailable.
Task<std::vector<StoreVersions>> gather_versions(const Context& context,
                                                 std::span<log::ReadOnlyReplica* const> stores,
                                                 std::size_t quorum, const std::string& key) {
  std::vector<StoreVersions> answers;
  std::optional<Error> last_error;
  CancelSource has_enough(context.cancel());
  const Context limited = context.with_cancel(has_enough.token());
  const auto ask = [&](log::ReadOnlyReplica* store) -> asio::awaitable<void> {
    const Result<void> read = co_await store->catch_up(limited);
    auto state = read ? mesh::read_versions(store->rows(), key) : fail(read.error());
    if (!state) last_error = state.error();
    if (!state || (state->context.empty() && !mesh::is_complete(store->rows()).value_or(false)))
      co_return;
    answers.push_back({store, *std::move(state)});
    if (answers.size() == quorum) has_enough.cancel();
  };
  TaskGroup calls(context.world().executor());
  for (log::ReadOnlyReplica* const store : stores) calls.spawn(ask(store));
  co_await calls.join();
  if (answers.size() >= quorum) co_return answers;
  GODWIT_CO_CHECK(context.check());
  Error error(Code::unavailable, fmt::format("no quorum: {} stores must respond, but only {} did",
                                             quorum, answers.size()));
  if (last_error) error = std::move(error).caused_by(*last_error);
  co_return fail(std::move(error).with(Retry::later));
}

/// Opens `version` at the first store that has its body.
Task<log::Replica::Object> open_version(const Context& context,
                                        std::span<const StoreVersions> answers,
                                        const mesh::Sibling& version,
                                        std::optional<GetOptions> get) {
  Result<log::Replica::Object> object = no_such_object();
  for (const auto& [store, state] : answers) {
    if (!object && state.lists(version.dot))
      object = co_await store->open(context, version.row, get);
  }
  co_return object;
}

}  // namespace

Result<LogFacts> facts_of(log::ReadOnlyReplica& replica) {
  const log::EpochEnds& history = replica.history();
  LogFacts facts{!history.empty() && !replica.notes().is_filling(), history.end(),
                 HybridTime{history.time()}.wall()};
  GODWIT_TRY(const log::OptionalRow row,
             replica.rows().find({log::format::RECORD, std::string(log::kEpochKey)}));
  log::format::EpochRecord record;
  if (row && !record.ParseFromString(row->value()))
    return fail(Code::corrupted, "the log has an unreadable record of its epoch");
  facts.primary = record.primary();
  facts.moves = record.moves();
  return facts;
}

Task<std::vector<ListEntry>> list_page(const Context& context, log::ReadOnlyReplica& replica,
                                       Store& store, ListOptions keys) {
  GODWIT_CO_CHECK(co_await replica.catch_up(context));
  GODWIT_CO_TRY(const bool has_all_rows, log::has_adopted_all(replica.rows()));
  if (!has_all_rows) {
    log::PlainListing plain(store, keys.start_after, keys.prefix);
    co_return co_await plain.next(context);
  }
  std::vector<ListEntry> page;
  const auto take = [&](const log::format::Row& row) {
    if (row.key() > keys.start_after) page.push_back(log::list_entry_of(row));
    return kv::WalkStep{.stops = page.size() >= keys.page_size};
  };
  GODWIT_CO_CHECK(replica.rows().walk(log::format::OBJECT, keys.prefix, keys.start_after, take));
  co_return page;
}

Result<MeshReader> MeshReader::of(const GroupConfig& config) {
  MeshReader reader;
  reader.policy_ = config.conflict_policy();
  if (config.topology == Topology::leaderless) reader.quorum_ = quorums_of(config).read;
  if (config.conflict_resolution != ConflictPolicy::merge) return reader;
  Mergers mergers;
  for (const auto& [name, merger] : config.mergers) GODWIT_CHECK(mergers.add(name, merger));
  GODWIT_TRY(reader.merger_, mergers.find(config.merger));
  return reader;
}

Task<log::Replica::Object> MeshReader::read(const Context& context,
                                            std::span<log::ReadOnlyReplica* const> stores,
                                            std::size_t quorum, const std::string& key,
                                            std::optional<GetOptions> get) const {
  constexpr int kMaxAttempts = 3;  // for a key that keeps changing
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    GODWIT_CO_TRY(const auto answers, co_await gather_versions(context, stores, quorum, key));
    mesh::KeyVersions all;
    for (const StoreVersions& answer : answers) all = mesh::join(all, answer.state, policy_);
    if (all.versions.empty()) co_return no_such_object();
    if (merger_ && all.versions.size() > 1) {
      const mesh::VersionOpener open = [&](const mesh::Sibling& version) {
        return open_version(context, answers, version, GetOptions());
      };
      Result<mesh::MergedValue> merged = co_await mesh::merge_versions(all, open, merger_);
      if (replica::is_not_found(merged)) continue;
      GODWIT_CO_CHECK(merged);
      if (merged->has_all_versions) {
        GODWIT_CO_TRY(GetResult content,
                      mesh::object_of(*std::move(merged), get ? get->range : std::nullopt));
        co_return log::Replica::Object{all.versions.front().row, std::move(content)};
      }
    }
    auto object = co_await open_version(context, answers, all.versions.front(), get);
    if (!replica::is_not_found(object)) co_return object;
  }
  co_return fail(
      Error(Code::unavailable, "no store has the object's latest data").with(Retry::later));
}

}  // namespace godwit::node
