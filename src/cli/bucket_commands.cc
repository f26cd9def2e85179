#include <fmt/format.h>

#include "cli/common/json_fields.h"
#include "cli/service_command.h"

namespace godwit::cli {
namespace {

struct BucketArguments {
  ServiceOptions service;
  std::string name;
  std::string location;
  std::string max_size;
  std::optional<std::uint64_t> max_objects;
  bool dry_run = false;
  bool accepts = false;
  bool abandons = false;

  [[nodiscard]] std::string path() const { return "/api/v1/buckets/" + url_encode(name); }
};

std::string quota_text(const ServiceJson& bucket) {
  std::vector<std::string> limits;
  if (const auto objects = count_of(bucket, "max_objects"))
    limits.push_back(counted(objects, "object"));
  if (const Bytes bytes = count_of(bucket, "max_bytes")) limits.push_back(format_bytes(bytes));
  return limits.empty() ? "none" : fmt::to_string(fmt::join(limits, ", "));
}

std::string versioning_text(const ServiceJson& bucket) {
  return bucket.value("versioning", "unknown") +
         (bucket.value("object_lock", false) ? ", object lock" : "");
}

std::string access_text(const ServiceJson& bucket) {
  if (bucket.value("public", false)) return "public";
  return bucket.value("public_objects", false) ? "may have public objects" : "private";
}

void print_buckets(Session& session, const ServiceJson& buckets, const std::string& note = "") {
  std::vector<std::vector<std::string>> rows{
      {"BUCKET", "OBJECTS", "SIZE", "QUOTA", "VERSIONING", "ACCESS", "LOCATION"}};
  std::string losses;
  for (const ServiceJson& bucket : buckets) {
    for (const ServiceJson& line : list_of(bucket, "not_imported")) {
      losses += fmt::format("NOT IMPORTED  {}: {}\n", text_of(bucket, "name"),
                            escape_key(line.get<std::string>()));
    }
    const bool is_counted = bucket.contains("objects");
    rows.push_back({text_of(bucket, "name"), is_counted ? count_text(bucket, "objects") : "unknown",
                    is_counted ? format_bytes(count_of(bucket, "bytes")) : "unknown",
                    quota_text(bucket), versioning_text(bucket), access_text(bucket),
                    text_of(bucket, "group") + ":" + text_of(bucket, "prefix")});
  }
  print_list(session, buckets, table(rows) + losses + note);
}

/// Makes a call that returns one bucket, and prints the bucket and then `note`.
Task<int> call_for_bucket(Session& session, const BucketArguments& a, ServiceCall call,
                          std::string note = "") {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const ServiceJson bucket, co_await client.call(call));
  print_buckets(session, ServiceJson::array({bucket}), note);
  co_return kDone;
}

Task<int> run_bucket_create(Session& session, const BucketArguments& a) {
  return call_for_bucket(session, a,
                         {"POST", "/api/v1/buckets", {{"name", a.name}, {"location", a.location}}});
}

Task<int> run_bucket_info(Session& session, const BucketArguments& a) {
  return call_for_bucket(session, a, {.path = a.path()});
}

Task<int> run_bucket_list(Session& session, const BucketArguments& a) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_TRY(const ServiceJson reply, co_await client.get("/api/v1/buckets"));
  print_buckets(session, list_of(reply, "buckets"));
  co_return kDone;
}

Task<int> run_bucket_quota(Session& session, const BucketArguments& a) {
  ServiceCall call{.method = "POST", .path = a.path() + "/quota"};
  if (a.max_objects) call.body["max_objects"] = *a.max_objects;
  if (!a.max_size.empty()) {
    GODWIT_CO_TRY(call.body["max_bytes"], parse_bytes(a.max_size));
  }
  if (call.body.is_null())
    co_return usage_error("no limit is given", "use --max-size or --max-objects");
  co_return co_await call_for_bucket(session, a, std::move(call));
}

Task<int> run_bucket_import(Session& session, const BucketArguments& a) {
  const char* done = "The import has started. `godwit status` shows it until it has finished.\n";
  if (a.accepts) done = "Accepted. `godwit status` no longer warns about these losses.\n";
  if (a.abandons) done = "Abandoned. An owner opens the bucket by replacing its policy.\n";
  return call_for_bucket(
      session, a, {"POST", a.path() + "/import", {{"accept", a.accepts}, {"abandon", a.abandons}}},
      done);
}

Task<int> run_bucket_delete(Session& session, const BucketArguments& a) {
  if (a.dry_run) co_return co_await run_bucket_info(session, a);
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  GODWIT_CO_CHECK(co_await client.call({.method = "DELETE", .path = a.path()}));
  print_result(session, {{"deleted", a.name}}, fmt::format("Deleted the bucket {}.\n", a.name));
  co_return kDone;
}

}  // namespace

CLI::App& add_bucket_command(CLI::App& app, ChosenCommand& chosen) {
  CLI::App& bucket = *app.add_subcommand("bucket", "manage buckets and quotas, and share objects");
  bucket.require_subcommand(1);
  bucket.footer(
      "\nChanges reach all regions without a reload.\n\nExamples:\n  godwit bucket create photos\n "
      " godwit bucket list");
  const auto a = std::make_shared<BucketArguments>();
  const auto add = [&](const char* name, const char* help, auto runner, const char* example) {
    CLI::App& command = add_service_command(bucket, chosen, a, name, help, runner);
    command.add_option("BUCKET", a->name, "the bucket's name")->required();
    return command.footer(fmt::format("\nExamples:\n  godwit bucket {} {}", name, example));
  };
  add("create", "create a bucket", run_bucket_create,
      "photos && godwit bucket quota photos --max-size 1TiB")
      ->add_option("--location", a->location, "a group in new_buckets_in (default: the first)");
  add_service_command(bucket, chosen, a, "list", "list the buckets with their usage",
                      run_bucket_list)
      .alias("ls")
      ->footer("\nExamples:\n  godwit bucket list --json");
  add("info", "print a bucket's usage, quota, versioning, object lock and public access",
      run_bucket_info, "photos");
  CLI::App* quota =
      add("quota", "limit the size of a bucket", run_bucket_quota, "photos --max-size 100GiB");
  quota->add_option("--max-size", a->max_size, "maximum total size of the objects; 0: no limit");
  quota->add_option("--max-objects", a->max_objects, "maximum number of objects; 0: no limit")
      ->check(non_negative());
  CLI::App* import =
      add("import", "import a bucket's new settings and locks from an adopted S3 service",
          run_bucket_import, "photos --accept");
  CLI::Option* accept = import->add_flag(
      "--accept", a->accepts, "import nothing, and end the warning about what was not imported");
  import
      ->add_flag("--abandon", a->abandons,
                 "end an import whose service is lost, and close the bucket with a policy")
      ->excludes(accept);
  add("delete", "delete an empty bucket", run_bucket_delete, "photos")
      ->alias("rm")
      ->add_flag("-n,--dry-run", a->dry_run, "print the bucket without deleting it");
  return bucket;
}

}  // namespace godwit::cli
