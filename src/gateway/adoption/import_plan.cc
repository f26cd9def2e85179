#include "gateway/adoption/import_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "base/text.h"
#include "gateway/protocol/version_xml.h"
#include "objects/cors.h"
#include "objects/lifecycle.h"
#include "objects/policy.h"
#include "objects/public_access.h"
#include "objects/tasks/version_importer.h"
#include "world/for_each.h"

namespace godwit::gateway {
namespace {

constexpr std::size_t kConcurrentPlans = 8;

/// A setting that godwit does not import. The bucket has the setting if its document has `text`.
struct ForeignSetting {
  const char* subresource;
  const char* text;
  const char* consequence;
};
constexpr std::array kForeignSettings = std::to_array<ForeignSetting>({
    {"acl", "<URI>", "the grants to groups, such as public access, are dropped"},
    {"encryption", "<Rule", "the other stores need encryption of their own"},
    {"notification", "<Event>", "set the rules again, with godwit's webhooks"},
    {"replication", "<Rule", "the service's rules continue, without godwit's own objects"},
    {"website", "<WebsiteConfiguration", "godwit hosts no websites"},
});

constexpr const char* kIgnoreAcls =
    "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>"
    "</PublicAccessBlockConfiguration>";

/// tests/e2e/test_migration_differences.py compares these lines with a real MinIO.
constexpr std::array kChangesFromMinio{
    "bucket policies: a Deny also applies to signed requests",
    "ACLs: the headers x-amz-grant-* get 501",
    "public links: response-* parameters need a signature",
    "ListBuckets: shows only buckets in which the key has a right, and may be empty instead of 403",
    "CreateBucket: an existing bucket gets 200 instead of 409",
    "DeleteObjects: a client that may delete nothing gets 403 instead of an error for each key",
    "locked versions: a delete gets 403 instead of 400",
    "missing buckets: an unsigned request gets 404 instead of 403",
    "AssumeRole: credentials last at most 12 hours, and service accounts can get them too",
    "AssumeRole: an unsigned call gets 403 instead of 400",
    "events: reads cause no events",
    "quotas: set them again with godwit bucket quota"};

std::vector<std::string> changes_from(const s3::ServiceDefaults& service) {
  std::vector<std::string> lines{
      "checksums: existing objects lose their additional checksums and their part boundaries"};
  lines.emplace_back(service.ignores_acls
                         ? "new buckets: they obey public ACLs, except those of imported users"
                         : "ACLs: existing objects are private, whatever their ACLs");
  if (service.allows_any_origin) lines.emplace_back("new buckets: browsers need CORS rules there");
  if (service.is_minio)
    lines.insert(lines.end(), kChangesFromMinio.begin(), kChangesFromMinio.end());
  return lines;
}

/// Returns CORS rules that allow everything. Only a rule without the origin "*" admits cookies.
std::string cors_for_any_origin() {
  XmlWriter xml("CORSConfiguration");
  for (const char* const origin : {"http*", "*"}) {
    xml.open("CORSRule").add("AllowedOrigin", origin).add("AllowedHeader", "*");
    for (const char* const method : {"GET", "HEAD", "PUT", "POST", "DELETE"})
      xml.add("AllowedMethod", method);
    for (const char* const header : {"Accept-Ranges", "Content-Disposition", "Content-Encoding",
                                     "Content-Range", "Date", "ETag", "*"}) {
      xml.add("ExposeHeader", header);
    }
    xml.close();
  }
  return xml.finish();
}

/// Returns true if a policy may have a Deny statement.
bool may_deny(const std::string& policy) {
  const auto parsed = nlohmann::json::parse(policy, nullptr, /*allow_exceptions=*/false);
  return parsed.is_discarded() || parsed.dump().contains("\"Deny\"");
}

/// Returns `xml` as S3 would send it, or nullopt if nothing is blocked. Ceph 16 misnames the root
/// element, and responds with four false flags if the bucket has no public access block.
std::optional<std::string> standard_access_block(std::optional<std::string> xml) {
  constexpr std::string_view kCephRoot = "BlockPublicAccessBlockConfiguration";
  if (!xml || !xml->contains(kCephRoot)) return xml;
  if (!xml->contains("true")) return std::nullopt;
  for (auto at = xml->find(kCephRoot); at != std::string::npos; at = xml->find(kCephRoot))
    xml->replace(at, kCephRoot.size(), "PublicAccessBlockConfiguration");
  return xml;
}

class ImportPlanner {
 public:
  ImportPlanner(const Context& context, s3::SettingsReader& service, std::string bucket)
      : context_(context), service_(service), plan_{std::move(bucket)} {}

  Task<ImportPlan> run() {
    GODWIT_CO_CHECK(co_await plan_versioning());
    GODWIT_CO_CHECK(co_await plan_object_lock());
    GODWIT_CO_CHECK(co_await plan_policy());
    for (const BucketSetting& kind : kPlainSettings) {
      GODWIT_CO_TRY(const auto document, co_await read(kind.field));
      if (document) add(kind, *document, Role::convenience);
    }
    for (const ForeignSetting& foreign : kForeignSettings) {
      GODWIT_CO_TRY(const auto document, co_await read(foreign.subresource));
      if (document && document->contains(foreign.text))
        omit(foreign.subresource, foreign.consequence);
    }
    GODWIT_CO_CHECK(co_await plan_defaults());
    if (is_closed_ || unreadable_.contains("versioning") || unreadable_.contains("object-lock")) {
      if (std::erase_if(plan_.settings, is_lifecycle) > 0)
        omit("lifecycle", "the rules could delete objects whose protection is missing");
    }
    if (is_closed_) close();
    if (std::ranges::any_of(plan_.settings, is_lifecycle)) {
      omit("lifecycle", "the service still applies its own copy of the rules: delete that copy");
    }
    co_return std::move(plan_);
  }

 private:
  enum class Role : std::uint8_t { convenience, protection };
  static constexpr std::array kPlainSettings{kCorsSetting, kBucketTags, kLifecycle};

  static bool is_lifecycle(const ImportPlan::Setting& setting) {
    return std::string_view(setting.kind.field) == kLifecycle.field;
  }

  void omit(std::string_view subject, std::string_view why, Role role = Role::convenience) {
    plan_.not_imported.push_back(fmt::format("{}: {}", subject, why.substr(0, 300)));
    is_closed_ = is_closed_ || role == Role::protection;
  }

  /// Reads a setting. Reports a setting that the service refuses to show, and returns nullopt.
  Task<std::optional<std::string>> read(const char* subresource) {
    auto document = co_await service_.read(context_, plan_.bucket, subresource);
    if (document && document->has_value()) present_.insert(subresource);
    if (document || !is_permanent_refusal(document.error())) co_return document;
    omit(subresource, "cannot be read: " + document.error().message());
    unreadable_.insert(subresource);
    co_return std::nullopt;
  }

  void add(const BucketSetting& kind, const std::string& document, Role role) {
    S3Result<std::string> normalized = kind.normalize(document, plan_.bucket);
    if (normalized) {
      plan_.settings.push_back({kind, *std::move(normalized), role == Role::protection});
    } else {
      omit(kind.field, normalized.error().message, role);
    }
  }

  Task<void> plan_versioning() {
    GODWIT_CO_TRY(const auto xml, co_await read("versioning"));
    if (!xml) co_return Result<void>();
    const std::string status = s3::find_text(*xml, "Status");
    if (status == "Enabled") {
      plan_.versioning.state = Versioning::enabled;
    } else if (status == "Suspended") {
      plan_.versioning.state = Versioning::suspended;
    } else if (!status.empty() || s3::root_name(*xml) != "VersioningConfiguration") {
      omit("versioning", "the service's document is invalid", Role::protection);
    }
    if (s3::find_text(*xml, "MfaDelete") == "Enabled") {
      omit("versioning", "godwit has no MFA delete", Role::protection);
    }
    if (xml->contains("<ExcludedPrefixes>") || s3::find_text(*xml, "ExcludeFolders") == "true") {
      omit("versioning", "godwit also keeps the versions of the excluded prefixes and folders");
    }
    co_return Result<void>();
  }

  Task<void> plan_object_lock() {
    GODWIT_CO_TRY(const auto xml, co_await read("object-lock"));
    if (!xml || !xml->contains("Enabled</")) co_return Result<void>();
    const auto retention = parse_lock_configuration(*xml);
    if (!retention) omit("default retention", retention.error().message, Role::protection);
    plan_.versioning = {Versioning::enabled, /*has_lock=*/true};
    if (retention) plan_.versioning.retention = *retention;
    co_return Result<void>();
  }

  /// Plans the policy, and then the public access block, which would reject a public policy.
  Task<void> plan_policy() {
    GODWIT_CO_TRY(const auto text, co_await read("policy"));
    const auto policy = BucketPolicy::parse(text.value_or(""), plan_.bucket);
    const bool is_public = policy && policy->is_public();
    const Role role = text && may_deny(*text) ? Role::protection : Role::convenience;
    GODWIT_CO_TRY(const auto block_xml, co_await read("publicAccessBlock"));
    const auto block = standard_access_block(block_xml);
    // The two settings are written one after the other, and the bucket must not be public between.
    const bool may_be_blocked =
        unreadable_.contains("publicAccessBlock") ||
        (block && equals_ignoring_case(s3::find_text(*block, "RestrictPublicBuckets"), "true"));
    if (is_public && may_be_blocked) {
      omit("policy", "the policy is public, but the service may block public access", role);
    } else if (text) {
      add(kPolicySetting, *text, role);
    }
    if (block) add(kAccessBlockSetting, *block, is_public ? Role::protection : Role::convenience);
    GODWIT_CO_TRY(const auto ownership, co_await read("ownershipControls"));
    if (ownership) add(kOwnershipSetting, *ownership, Role::convenience);
    co_return Result<void>();
  }

  /// Turns the service's defaults into settings, where the bucket has none of its own.
  Task<void> plan_defaults() {
    GODWIT_CO_TRY(const s3::ServiceDefaults defaults, co_await service_.defaults(context_));
    const auto reproduce = [this](const char* name, const BucketSetting& kind,
                                  const std::string& xml, Role role) {
      const auto is_same = [&](const ImportPlan::Setting& own) {
        return std::string_view(own.kind.field) == kind.field;
      };
      if (std::ranges::any_of(plan_.settings, is_same)) return;
      const S3Result<std::string> document = kind.normalize(xml, plan_.bucket);
      GODWIT_ASSERT(document.has_value());
      plan_.settings.push_back({kind, *document, role == Role::protection, name});
    };
    if (defaults.ignores_acls || !present_.contains("acl"))
      reproduce("ignored ACLs", kAccessBlockSetting, kIgnoreAcls, Role::protection);
    if (present_.contains("cors")) co_return Result<void>();
    if (defaults.allows_any_origin) {
      reproduce("CORS for any origin", kCorsSetting, cors_for_any_origin(), Role::convenience);
    } else if (defaults.is_minio) {
      omit("cors", "add a CORS rule for the origins in MinIO's cors_allow_origin");
    }
    co_return Result<void>();
  }

  /// Replaces the policy with one that denies all requests.
  void close() {
    const auto is_policy = [](const ImportPlan::Setting& setting) {
      return setting.kind.grants_access;
    };
    if (std::erase_if(plan_.settings, is_policy) > 0) omit("policy", "the bucket is closed");
    add(kPolicySetting, closing_policy(plan_.bucket), Role::protection);
    omit("access",
         "a protection is missing, so a policy closes the bucket until an owner replaces or "
         "deletes that policy");
  }

  const Context& context_;
  s3::SettingsReader& service_;
  ImportPlan plan_;
  std::set<std::string> unreadable_;
  std::set<std::string> present_;
  bool is_closed_ = false;
};

}  // namespace

std::string closing_policy(const std::string& bucket) {
  return fmt::format(
      R"({{"Version":"2012-10-17","Statement":[{{"Sid":"{0}","Effect":"Deny","Principal":"*",)"
      R"("Action":"s3:*","Resource":["arn:aws:s3:::{1}","arn:aws:s3:::{1}/*"]}}]}})",
      kClosingStatement, bucket);
}

std::vector<std::string> ImportPlan::imported() const {
  std::vector<std::string> names;
  if (versioning.state != Versioning::off) names.emplace_back("versioning");
  if (versioning.has_lock) names.emplace_back("object lock");
  for (const Setting& setting : settings) {
    if (setting.document.contains(kClosingStatement)) continue;
    names.emplace_back(setting.reproduces != nullptr ? setting.reproduces : setting.kind.field);
  }
  return names;
}

Task<ImportPlan> plan_import(const Context& context, s3::SettingsReader& service,
                             std::string bucket) {
  ImportPlanner planner(context, service, std::move(bucket));
  co_return co_await planner.run();
}

Task<ImportPreview> plan_imports(const Context& context, http::Transport& transport,
                                 StoreSpec spec) {
  s3::SettingsReader service(context.world(), transport, std::move(spec));
  GODWIT_CO_TRY(const std::vector<std::string> names, co_await service.buckets(context));
  GODWIT_CO_TRY(const s3::ServiceDefaults defaults, co_await service.defaults(context));
  std::vector<ImportPlan> plans(names.size());
  const auto plan_one = [&](std::size_t i) -> Task<void> {
    if (check_bucket_name(names[i])) {
      GODWIT_CO_TRY(plans[i], co_await plan_import(context, service, names[i]));
      if (plans[i].versioning.state == Versioning::off) co_return Result<void>();
      VersionImporter versions(context, service, names[i]);
      GODWIT_CO_CHECK(co_await versions.predict());
      versions.report(plans[i].not_imported);
    } else {
      plans[i].bucket = names[i];
      plans[i].not_imported.emplace_back("the whole bucket: its name breaks S3's naming rules");
    }
    co_return Result<void>();
  };
  GODWIT_CO_CHECK(
      co_await for_each_index(context.world(), names.size(), kConcurrentPlans, plan_one));
  co_return ImportPreview{std::move(plans), changes_from(defaults)};
}

}  // namespace godwit::gateway
