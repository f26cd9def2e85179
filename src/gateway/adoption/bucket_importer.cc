#include "gateway/adoption/bucket_importer.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "gateway/protocol/version_xml.h"
#include "objects/lifecycle.h"
#include "objects/policy.h"
#include "objects/records/import_state.h"
#include "world/for_each.h"

namespace godwit::gateway {
namespace {

/// How often to look for new buckets. A request for such a bucket starts its import at once.
constexpr Duration kImportScanInterval = std::chrono::minutes(1);
constexpr Duration kFirstImportRetry = std::chrono::milliseconds(250);
constexpr Duration kMaxImportRetry = std::chrono::seconds(30);
/// Missing permissions last until an operator acts, and the service may bill each attempt.
constexpr Duration kMaxDeniedImportRetry = std::chrono::minutes(15);
constexpr std::size_t kConcurrentImports = 8;
constexpr std::size_t kConcurrentLockImports = 16;
const std::string kImportRequestId = "import";

http::ClientOptions options_with_ca(const std::string& ca_file) {
  http::ClientOptions options;
  options.tls.ca_file = ca_file;
  return options;
}

/// Adds the protections of `wanted` that the bucket lacks.
Task<void> import_versioning(const Bucket& bucket, const VersioningPolicy& wanted) {
  GODWIT_CO_TRY(const VersioningPolicy current, co_await versioning_of(bucket));
  if (current.has_lock) co_return Result<void>();
  if (current.state == Versioning::off || wanted.has_lock)
    GODWIT_CO_CHECK(to_result(co_await set_versioning(bucket, wanted.state)));
  if (!wanted.has_lock) co_return Result<void>();
  co_return to_result(co_await enable_object_lock(bucket, wanted.retention));
}

/// Changes a lock, unless the version is gone or has a stronger lock already.
Task<void> strengthen_lock(const Bucket& bucket, std::string key, replica::SetLock change) {
  const Context context = bucket.operation_context();
  const WriteParams options;
  const Result<Receipt> set = co_await bucket.apply(context, key, std::move(change), options);
  if (set || set.error().code() == Code::precondition_failed ||
      set.error().code() == Code::not_found) {
    co_return Result<void>();
  }
  co_return std::unexpected(set.error());
}

}  // namespace

BucketImporter::BucketImporter(World& world, Registry& registry, std::string store,
                               StoreSpec service, const std::string& ca_file)
    : world_(world),
      buckets_(registry.buckets()),
      group_(registry.groups().at(registry.config().new_buckets_in)),
      store_(std::move(store)),
      client_(http::make_client(world, options_with_ca(ca_file))),
      service_(world, *client_, std::move(service)),
      tasks_(world.executor()) {
  buckets_.require_imports();
  tasks_.spawn(run());
}

asio::awaitable<void> BucketImporter::join() {
  co_await tasks_.join();
  std::ignore = co_await client_->close();  // only closes sockets
}

asio::awaitable<void> BucketImporter::run() {
  const Context& context = group_.context;
  Duration pause = kFirstImportRetry;
  do {
    const Result<void> started = co_await start_imports();
    if (group_.failures != nullptr)
      group_.failures->record({"find buckets to import", ""}, started);
    pause = started ? kFirstImportRetry : std::min(pause * 3 / 2, kMaxImportRetry);
    if (started) {
      const MonoTime next = world_.mono_now() + kImportScanInterval;
      if (!co_await buckets_.import_wanted().wait(context, next)) break;
    }
  } while (co_await context.sleep(pause));
}

Task<void> BucketImporter::start_imports() {
  GODWIT_CO_TRY(const auto all, to_result(co_await buckets_.all(kImportRequestId)));
  for (const BucketInfo& bucket : all) {
    if (bucket.is_configured || !wants_import(bucket.settings.fields)) continue;
    if (unfinished_.insert(bucket.name).second) tasks_.spawn(import_until_done(bucket.name));
  }
  co_return Result<void>();
}

asio::awaitable<void> BucketImporter::import_until_done(std::string name) {
  const Context& context = group_.context;
  const auto has_room = [this] { return running_ < kConcurrentImports; };
  Progress progress{VersionImporter(context, service_, name)};
  for (Duration pause = kFirstImportRetry; co_await attempt_ended_.wait_until(context, has_room);) {
    ++running_;
    const Result<void> imported = co_await import_bucket(name, progress);
    --running_;
    attempt_ended_.notify_all();
    if (group_.failures != nullptr)
      group_.failures->record({fmt::format("import the settings of '{}'", name), ""}, imported);
    if (imported) break;
    if (!co_await context.sleep(pause)) break;
    const bool is_denied = imported.error().code() == Code::permission_denied;
    pause = std::min(2 * pause, is_denied ? kMaxDeniedImportRetry : kMaxImportRetry);
  }
  unfinished_.erase(name);
}

/// Makes one attempt.
Task<void> BucketImporter::import_bucket(const std::string& name, Progress& progress) {
  S3Result<Bucket> found = co_await buckets_.find(name, kImportRequestId);
  if (!found && found.error().code == kNoSuchBucket) co_return Result<void>();
  GODWIT_CO_TRY(Bucket bucket, to_result(std::move(found)));
  bucket.reads = group_.latest_reads();
  const Fields before = bucket.state->settings->fields;
  if (!wants_import(before)) co_return Result<void>();
  // A former target holds only what has been imported so far, and none of the service's locks.
  if (const auto source = unfinished_import_source(before); source && source != store_) {
    co_return fail(Code::precondition_failed,
                   fmt::format("only the store '{}' can finish the import", *source));
  }

  GODWIT_CO_TRY(ImportPlan plan, co_await plan_import(group_.context, service_, name));
  // Lifecycle rules start at once, so the versions must be protected first.
  GODWIT_CO_CHECK(co_await import_versions(bucket, before, progress.versions, plan));
  if (plan.versioning.has_lock) GODWIT_CO_CHECK(co_await import_locks(bucket, progress));
  for (const ImportPlan::Setting& setting : plan.settings)
    GODWIT_CO_CHECK(co_await import_setting(bucket, setting, plan.not_imported));
  const Buckets::Edit finish = [&](Fields& fields) {
    finish_import(fields, before, plan.not_imported);
  };
  co_return to_result(co_await buckets_.edit(name, kImportRequestId, finish));
}

/// Imports the versioning state, and in the bucket's first import the versions. A later import
/// could not tell a missing version from a version that a client has deleted.
Task<void> BucketImporter::import_versions(const Bucket& bucket, const Fields& before,
                                           VersionImporter& versions, ImportPlan& plan) {
  std::ranges::copy_if(not_imported_of(before), std::back_inserter(plan.not_imported),
                       VersionImporter::is_lasting_loss);
  if (plan.versioning.state == Versioning::off) co_return Result<void>();
  if (!has_import(before)) {
    const Buckets::Edit begin = [&](Fields& fields) {
      begin_version_import(fields, store_, world_.wall_now());
    };
    GODWIT_CO_CHECK(to_result(co_await buckets_.edit(bucket.name, kImportRequestId, begin)));
  }
  GODWIT_CO_CHECK(co_await import_versioning(bucket, plan.versioning));
  const WallTime start = version_import_start(before).value_or(WallTime());
  auto walking = has_import(before) ? versions.count_later(bucket, start) : versions.import(bucket);
  GODWIT_CO_CHECK(co_await std::move(walking));
  versions.report(plan.not_imported);
  co_return Result<void>();
}

Task<void> BucketImporter::import_locks(const Bucket& bucket, Progress& progress) {
  VersionEntry& last = progress.last_locked;
  for (bool has_more = true; has_more;) {
    const PageQuery query{.after = last.object.key};
    GODWIT_CO_TRY(const VersionPage page, co_await list_versions(bucket, query, last.exact_id));
    const auto import_one = [&](std::size_t i) { return import_lock(bucket, page.entries[i]); };
    GODWIT_CO_CHECK(
        co_await for_each_index(world_, page.entries.size(), kConcurrentLockImports, import_one));
    if (!page.entries.empty()) last = page.entries.back();
    has_more = page.is_truncated;
  }
  co_return Result<void>();
}

/// Copies the retention and the legal hold of a version that godwit has not written.
Task<void> BucketImporter::import_lock(const Bucket& bucket, const VersionEntry& entry) {
  const std::string id = replica::Label::parse(entry.object.label).service_id;
  const bool is_current_null = entry.is_latest && entry.version.id == kNullVersion;
  if (entry.version.is_marker || (id.empty() && !is_current_null)) co_return Result<void>();
  const Context& context = group_.context;
  const std::string& key = entry.object.key;
  // A HEAD would omit the lock without an error if the credentials may not read locks.
  GODWIT_CO_TRY(const auto retention_xml,
                co_await service_.read(context, bucket.name, "retention", key, id));
  GODWIT_CO_TRY(const auto hold_xml,
                co_await service_.read(context, bucket.name, "legal-hold", key, id));
  if (retention_xml) {
    GODWIT_CO_TRY(const Retention retention, to_result(parse_retention(*retention_xml)));
    const replica::SetLock change{.version = entry.exact_id, .retention = retention};
    if (retention.mode != RetentionMode::none && retention.until > world_.wall_now())
      GODWIT_CO_CHECK(co_await strengthen_lock(bucket, bucket.prefix + key, change));
  }
  if (!hold_xml || s3::find_text(*hold_xml, "Status") != "ON") co_return Result<void>();
  const replica::SetLock hold{.version = entry.exact_id, .legal_hold = true};
  co_return co_await strengthen_lock(bucket, bucket.prefix + key, hold);
}

/// Adds a setting that the bucket lacks. Reports a setting that differs or that the group rejects.
Task<void> BucketImporter::import_setting(const Bucket& bucket, const ImportPlan::Setting& setting,
                                          std::vector<std::string>& not_imported) {
  const char* const field = setting.kind.field;
  const Fields& fields = bucket.state->settings->fields;
  // After the first import, the bucket's owners decide whether to keep the service's defaults.
  if (setting.reproduces != nullptr && has_import(fields)) co_return Result<void>();
  const auto own = fields.find(field);
  if (own != fields.end()) {
    if (own->second != setting.document)
      not_imported.push_back(fmt::format("{}: godwit keeps its own setting, which differs", field));
    co_return Result<void>();
  }
  // An owner may have deleted the setting, and must not find the bucket public or expiring again.
  const bool may_open = setting.kind.grants_access && !setting.document.contains(kClosingStatement);
  if (has_import(fields) && (may_open || std::string_view(field) == kLifecycle.field)) {
    not_imported.push_back(fmt::format("{}: only the first import adds this setting", field));
    co_return Result<void>();
  }
  S3Result<void> set =
      co_await buckets_.set(bucket.name, kImportRequestId, setting.kind, setting.document);
  const bool is_rejected =
      !set && (set.error().code.status < 500 || set.error().code == kNotImplemented);
  if (!is_rejected || setting.is_protection) co_return to_result(std::move(set));
  not_imported.push_back(fmt::format("{}: {}", field, set.error().message));
  co_return Result<void>();
}

Task<void> abandon_import(Buckets& buckets, const std::string& name,
                          const std::string& request_id) {
  GODWIT_CO_TRY(const Bucket bucket, to_result(co_await buckets.find(name, request_id)));
  const Fields before = bucket.state->settings->fields;
  if (!unfinished_import_source(before)) {
    co_return fail(Code::precondition_failed,
                   fmt::format("the bucket '{}' has no unfinished import of versions", name));
  }
  const std::string policy = closing_policy(name);
  GODWIT_CO_CHECK(to_result(co_await buckets.set(name, request_id, kPolicySetting, policy)));
  const Buckets::Edit finish = [&](Fields& fields) {
    finish_import(fields, before,
                  {"versions (unknown): the import was abandoned, so versions, locks and settings "
                   "may be missing",
                   "access: a policy closes the bucket until an owner replaces or deletes that "
                   "policy"});
  };
  co_return to_result(co_await buckets.edit(name, request_id, finish));
}

}  // namespace godwit::gateway
