#include "node/core/mesh.h"
#include "node/core/upkeep.h"
#include "primary/serving/verifier.h"

namespace godwit::node {
namespace {

std::unexpected<Error> has_no_jobs() {
  return fail(Error(Code::unsupported, "a group without a primary has no replication jobs")
                  .with_hint("write with the mode `sync`, or wait until the status shows no lag"));
}

/// Every store of a mesh accepts other programs' writes, and is compared with its own log.
class MeshUpkeep final : public Upkeep {
 public:
  MeshUpkeep(mesh::MeshSet& stores, FailureLog& failures) : stores_(stores), failures_(failures) {}

  Task<ExternalChange> import_change(const Context& context, const std::string& key,
                                     const ChangeHint& hint) override {
    ExternalChange found = ExternalChange::none;
    for (const mesh::MeshStore* const store : working_stores()) {
      GODWIT_CO_TRY(const ExternalChange change,
                    co_await scanner_of(*store).import_change(context, key, hint));
      if (found == ExternalChange::none || change != ExternalChange::own_write)
        found = change == ExternalChange::none ? found : change;
    }
    co_return found;
  }

  asio::awaitable<ScanReport> scan(const Context& context) override {
    ScanReport all;
    for (const mesh::MeshStore* const store : working_stores()) {
      const ScanReport own = co_await scanner_of(*store).scan(context);
      for (const auto count : {&ScanReport::total, &ScanReport::written, &ScanReport::removed,
                               &ScanReport::kept, &ScanReport::held, &ScanReport::failed})
        all.*count += own.*count;
      all.duration += own.duration;
      if (!all.error) all.error = own.error;
    }
    co_return all;
  }

  Task<RepairReport> verify(const Context& context, const std::string& name,
                            const VerifyOptions& options, const FindingSink& sink) override {
    const log::Comparison comparison{
        {.level = options.level, .prefix = options.prefix, .progress = options.progress},
        /*repairs=*/false,
        sink};
    co_return co_await compare(context, name, comparison);
  }

  Task<RepairReport> repair(const Context& context, const std::string& name,
                            const RepairOptions& options, const FindingSink& sink) override {
    if (options.copy_back)
      co_return fail(Code::unsupported, "a group without a primary imports every object already");
    co_await stores_.drain(context);
    const log::Comparison comparison{options, /*repairs=*/true, sink};
    co_return co_await compare(context, name, comparison);
  }

  Task<SyncAllReport> sync(const Context& context, const std::string& name,
                           const ProgressSink& progress) override {
    if (!name.empty()) GODWIT_CO_CHECK(stores_.find(name));
    std::map<std::string, std::uint64_t> before;
    for (const mesh::MeshStore& store : stores_.stores())
      before[store.name()] = store.counts().replicated;
    const ScanReport scanned = co_await scan(context);
    const RepairOptions options{.level = VerifyLevel::listing, .progress = progress};
    const FindingSink no_sink;
    SyncAllReport all;
    for (const mesh::MeshStore& store : stores_.stores()) {
      if (!name.empty() && store.name() != name) continue;
      const Result<RepairReport> report = co_await repair(context, store.name(), options, no_sink);
      TargetSync& own = all.targets.emplace_back(store.name());
      own.error = !report ? report.error() : report->error ? report->error : scanned.error;
      if (!report) continue;
      own.failed = report->failed;
      own.pending = report->found.in_flight;
      own.total = report->found.total;
      own.replicated = std::min(report->repaired + store.counts().replicated - before[store.name()],
                                own.total - std::min(own.total, own.failed + own.pending));
      own.total = std::max(own.total, own.failed + own.pending);
      own.skipped = own.total - own.failed - own.pending - own.replicated;
      own.duration = report->found.duration;
      all.total += own.total;
      all.replicated += own.replicated;
      all.skipped += own.skipped;
      all.failed += own.failed;
      all.pending += own.pending;
    }
    co_return all;
  }

  Task<std::vector<ObjectLocation>> locate(const Context& context,
                                           const std::string& key) override {
    GODWIT_CO_TRY(const auto answers, co_await stores_.gather(context, key, std::nullopt));
    mesh::KeyVersions newest;
    for (const mesh::MeshSet::Answer& answer : answers)
      newest = join(newest, answer.state, stores_.options().stores.policy);
    std::vector<ObjectLocation> locations;
    for (const mesh::Peer* const store : stores_.peers()) {
      ObjectLocation& location =
          locations.emplace_back(store->name(), store->options().replica.region);
      const auto answer = std::ranges::find(answers, store, &mesh::MeshSet::Answer::store);
      if (answer == answers.end()) continue;
      const bool is_current =
          !newest.versions.empty() && answer->state.lists(newest.versions.front().dot);
      location.state = is_current                       ? CopyState::current
                       : answer->state.versions.empty() ? CopyState::missing
                                                        : CopyState::outdated;
    }
    std::ranges::sort(locations, {}, &ObjectLocation::store);
    co_return locations;
  }

  Task<std::uint64_t> begin_job(const Context&, const std::string&, Priority) override {
    co_return has_no_jobs();
  }
  Result<JobStatus> job_status(std::uint64_t) const override { return has_no_jobs(); }
  Task<JobStatus> await_job(const Context&, std::uint64_t) override { co_return has_no_jobs(); }
  asio::awaitable<void> expire_copies(const Context& context, Duration age) override {
    const std::vector<mesh::MeshStore*> stores = working_stores();
    for (const mesh::MeshStore* const store : stores) {
      if (log::PrimaryGroup* const own = store->group())
        co_await expire_uploads(context, own->stores().local(), age, failures_);
    }
  }

 private:
  /// The health of any other store shows why that store is left out.
  std::vector<mesh::MeshStore*> working_stores() const {
    std::vector<mesh::MeshStore*> stores = stores_.nearest();
    std::erase_if(stores, [](const mesh::MeshStore* store) {
      return store->group() == nullptr || store->fault() != nullptr;
    });
    return stores;
  }

  static log::Scanner& scanner_of(const mesh::MeshStore& store) {
    return store.group()->scanner_of(store.group()->stores().local());
  }

  /// The changes that the store has yet to merge count as in flight.
  Task<RepairReport> compare(const Context& context, const std::string& name,
                             const log::Comparison& comparison) {
    GODWIT_CO_TRY(const mesh::MeshStore* const store, stores_.find(name));
    GODWIT_CO_TRY(log::PrimaryGroup* const own, store->open_group());
    RepairReport report =
        co_await log::compare_target(context, own->stores(), own->stores().local(), comparison);
    std::uint64_t unmerged = 0;
    for (const mesh::Peer* const source : stores_.peers())
      unmerged = std::max(unmerged, source->report().backlogs[name].keys);
    report.found.in_flight += unmerged;
    co_return report;
  }

  mesh::MeshSet& stores_;
  FailureLog& failures_;
};

}  // namespace

std::unique_ptr<Upkeep> upkeep_of(mesh::MeshSet& stores, FailureLog& failures) {
  return std::make_unique<MeshUpkeep>(stores, failures);
}

}  // namespace godwit::node
