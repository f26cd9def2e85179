#include <fmt/format.h>

#include <map>
#include <memory>

#include "cli/common/json_fields.h"
#include "cli/service_command.h"
#include "config/minio_iam.h"
#include "store/coding/key_file.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr std::array kRightNames{"read", "write", "delete", "list"};
constexpr std::size_t kRecommendedSecretLength = 16;

struct KeyArguments {
  ServiceOptions service;
  std::string id;
  std::string pattern;
  std::string minio_export;
  std::string root_user;
  std::vector<std::string> rights;
  bool dry_run = false;
  bool discard = false;
  bool is_for_encryption = false;

  [[nodiscard]] std::string path() const { return "/api/v1/keys/" + url_encode(id); }
};

/// Formats a key's rights by pattern: "photos (read, list), logs/app/ (write)".
std::string rights_text(const ServiceJson& key) {
  if (key.contains("error")) return text_of(key, "error");
  std::map<std::string, std::vector<std::string>> rights;
  for (const char* const right : kRightNames) {
    for (const ServiceJson& pattern : list_of(key, right))
      rights[pattern.get<std::string>()].emplace_back(right);
  }
  std::vector<std::string> grants;
  for (const auto& [pattern, names] : rights) {
    grants.push_back(fmt::format("{} ({})", escape_key(pattern), fmt::join(names, ", ")));
  }
  if (grants.empty()) return "none";
  if (key.contains("imported_policy")) grants.emplace_back("within its imported policy");
  return fmt::to_string(fmt::join(grants, ", "));
}

void print_keys(Session& session, const ServiceJson& keys) {
  std::vector<std::vector<std::string>> rows{{"ACCESS KEY", "DEFINED", "RIGHTS"}};
  for (const ServiceJson& key : keys) {
    rows.push_back({text_of(key, "name"),
                    key.value("configured", false) ? "in the config" : "at run time",
                    rights_text(key)});
  }
  print_list(session, keys, table(rows));
}

Task<ServiceJson> call_for_keys(Session& session, const KeyArguments& a, ServiceCall call) {
  GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
  co_return co_await client.call(call);
}

void warn_of_short_secret(Session& session, const std::string& id, const std::string& secret) {
  if (secret.size() >= kRecommendedSecretLength) return;
  session.streams().err << fmt::format(
      "godwit: the secret of '{}' has fewer than {} characters and may be guessed; "
      "rotate to a key from `godwit key create`\n",
      escape_key(id), kRecommendedSecretLength);
}

/// Adds a key. The daemon generates an empty `secret`.
Task<int> add_access_key(Session& session, const KeyArguments& a, std::string secret) {
  const ServiceCall call{"POST", "/api/v1/keys", {{"name", a.id}, {"secret", secret}}};
  GODWIT_CO_TRY(const ServiceJson key, co_await call_for_keys(session, a, call));
  if (!secret.empty()) warn_of_short_secret(session, a.id, secret);
  std::string text = fmt::format("Access key  {}\n", text_of(key, "name"));
  if (secret.empty())
    text += fmt::format("Secret key  {}  (shown only once)\n", text_of(key, "secret"));
  text +=
      fmt::format("Grant rights with: godwit key allow {} BUCKET --all\n", text_of(key, "name"));
  print_result(session, key, text);
  co_return kDone;
}

Task<int> run_key_create(Session& session, const KeyArguments& a) {
  if (!a.is_for_encryption) co_return co_await add_access_key(session, a, "");
  GODWIT_CO_CHECK(session.only_for("an access key", "--api --token-file"));
  const std::string id = a.id.empty() ? "key-1" : a.id;
  GODWIT_CO_CHECK(coding::check_key_id(id));
  print(session, coding::new_key_line(session.world(), id) + "\n");
  co_return kDone;
}

/// Creates a key with its rights. A key that the daemon rejects, as one that exists, is reported.
Task<void> create_minio_key(ServiceClient& client, config::MinioKey& found,
                            const ServiceJson& rights) {
  const ServiceCall create{"POST",
                           "/api/v1/keys",
                           {{"name", found.key.id},
                            {"secret", found.key.secret},
                            {"imported_policy", found.key.imported_policy->lines}}};
  const Result<ServiceJson> created = co_await client.call(create);
  if (!created && created.error().code() == Code::precondition_failed) {
    found.is_usable = false;
    found.warnings.assign(1, created.error().message());
    co_return Result<void>();
  }
  GODWIT_CO_CHECK(created);
  for (const char* const right : kRightNames) {
    for (const ServiceJson& pattern : list_of(rights, right)) {
      const ServiceCall allow{"POST",
                              "/api/v1/keys/" + url_encode(found.key.id) + "/allow",
                              {{"pattern", pattern}, {"rights", right}}};
      Result<ServiceJson> allowed = co_await client.call(allow);
      if (allowed) continue;
      co_return fail(std::move(allowed).error().with_hint(
          fmt::format("revoke the incomplete key '{}', and repeat the import", found.key.id)));
    }
  }
  co_return Result<void>();
}

Task<int> import_minio_keys(Session& session, const KeyArguments& a) {
  GODWIT_CO_TRY(const std::string zip,
                read_file(session.world().disk(), session.absolute(a.minio_export), 64 * kMiB));
  GODWIT_CO_TRY(std::vector<config::MinioKey> keys, config::parse_minio_export(zip, a.root_user));
  ServiceJson results = ServiceJson::array();
  std::vector<std::vector<std::string>> rows{{"ACCESS KEY", "RIGHTS"}};
  std::string warnings;
  for (config::MinioKey& found : keys) {
    const auto& key = found.key;
    ServiceJson result{{"name", key.id},
                       {"read", key.read},
                       {"write", key.write},
                       {"delete", key.remove},
                       {"list", key.list}};
    if (key.imported_policy) result["imported_policy"] = key.imported_policy->lines;
    if (found.is_usable && !a.dry_run) {
      GODWIT_CO_TRY(ServiceClient client, ServiceClient::make(session, a.service));
      GODWIT_CO_CHECK(co_await create_minio_key(client, found, result));
    }
    if (found.is_usable) {
      rows.push_back({key.id, rights_text(result)});
      warn_of_short_secret(session, key.id, key.secret);
    }
    for (const std::string& warning : found.warnings) {
      warnings += fmt::format("{:<14}{}: {}\n", found.is_usable ? "DIFFERS" : "NOT IMPORTED",
                              escape_key(key.id), escape_key(warning));
    }
    result["imported"] = found.is_usable;
    result["warnings"] = found.warnings;
    results.push_back(std::move(result));
  }
  const char* const root = "The export lacks the root user's own key: see godwit key import ID.\n";
  print_list(session, results,
             table(rows) + warnings + root + (a.dry_run ? "Nothing was changed.\n" : ""));
  co_return warnings.empty() ? kDone : kDifferences;
}

Task<int> run_key_import(Session& session, const KeyArguments& a) {
  if (a.id.empty() == a.minio_export.empty())
    co_return usage_error("give either an ID or --minio", "godwit key import ID <FILE");
  if (a.id.empty()) co_return co_await import_minio_keys(session, a);
  std::string secret;
  std::getline(session.streams().in, secret);
  if (secret.ends_with('\r')) secret.pop_back();
  if (secret.empty())
    co_return usage_error("standard input has no secret", "godwit key import ID <FILE");
  co_return co_await add_access_key(session, a, std::move(secret));
}

Task<int> run_key_list(Session& session, const KeyArguments& a) {
  GODWIT_CO_TRY(const ServiceJson reply,
                co_await call_for_keys(session, a, {.path = "/api/v1/keys"}));
  ServiceJson keys = ServiceJson::array();
  for (const ServiceJson& key : list_of(reply, "keys")) {
    if (a.id.empty() || text_of(key, "name") == a.id) keys.push_back(key);
  }
  if (keys.empty() && !a.id.empty())
    co_return fail(Code::not_found, fmt::format("there is no access key '{}'", a.id));
  print_keys(session, keys);
  co_return kDone;
}

Task<int> change_rights(Session& session, const KeyArguments& a, const char* action) {
  if (a.rights.empty())
    co_return usage_error("no right is given", "use --read, --write, --delete, --list or --all");
  const ServiceCall call{
      "POST",
      a.path() + action,
      {{"pattern", a.pattern}, {"rights", fmt::to_string(fmt::join(a.rights, ","))}}};
  GODWIT_CO_TRY(const ServiceJson key, co_await call_for_keys(session, a, call));
  print_keys(session, ServiceJson::array({key}));
  co_return kDone;
}

Task<int> run_key_allow(Session& session, const KeyArguments& a) {
  return change_rights(session, a, "/allow");
}

Task<int> run_key_deny(Session& session, const KeyArguments& a) {
  return change_rights(session, a, "/deny");
}

Task<int> run_key_reencrypt(Session& session, const KeyArguments& a) {
  const ServiceCall call{"POST", "/api/v1/reencrypt", {{"discard", a.discard}}};
  GODWIT_CO_TRY(const ServiceJson result, co_await call_for_keys(session, a, call));
  const std::uint64_t outdated = count_of(result, "outdated");
  const std::uint64_t unreadable = count_of(result, "unreadable");
  print_result(
      session, result,
      fmt::format("Records rewritten: {}. Still with another secret: {}. Unreadable: {}.\n",
                  count_of(result, "changed"), outdated, unreadable));
  co_return outdated + unreadable == 0 ? kDone : kDifferences;
}

Task<int> run_key_revoke(Session& session, const KeyArguments& a) {
  if (a.dry_run) co_return co_await run_key_list(session, a);
  GODWIT_CO_CHECK(co_await call_for_keys(session, a, {.method = "DELETE", .path = a.path()}));
  print_result(session, {{"revoked", a.id}}, fmt::format("Revoked the access key {}.\n", a.id));
  co_return kDone;
}

void add_grant_options(CLI::App& command, const std::shared_ptr<KeyArguments>& a) {
  command.add_option("PATTERN", a->pattern, "BUCKET or BUCKET/PREFIX; BUCKET may end in '*'")
      ->required();
  for (const std::string right : kRightNames) {
    command.add_flag_callback(
        "--" + right, [a, right] { a->rights.push_back(right); },
        fmt::format("the right to {} objects", right));
  }
  command.add_flag_callback(
      "--all", [a] { a->rights.assign(kRightNames.begin(), kRightNames.end()); },
      "all four rights");
}

}  // namespace

void add_key_command(CLI::App& app, ChosenCommand& chosen) {
  CLI::App& key = *app.add_subcommand("key", "manage S3 access keys, and generate encryption keys");
  key.require_subcommand(1);
  key.footer(
      "\nChanges of access keys reach all regions without a reload.\n\nExamples:\n  godwit key "
      "create app\n  godwit key allow app photos --all");
  const auto a = std::make_shared<KeyArguments>();
  const auto add = [&](const char* name, const char* help, auto runner, const char* example) {
    CLI::App& command = add_service_command(key, chosen, a, name, help, runner);
    command.add_option("ID", a->id, "the access key ID")
        ->required(runner != run_key_create && runner != run_key_list && runner != run_key_import);
    return command.footer(fmt::format("\nExamples:\n  godwit key {} {}", name, example));
  };
  add("create", "create an access key or an encryption key, and print its secret", run_key_create,
      "app\n  (umask 077; godwit key create --encryption 2026-11 > /etc/godwit/keys)")
      ->add_flag("--encryption", a->is_for_encryption,
                 "print a line for a store's encryption_key_file, whose first key encrypts new "
                 "objects; ID has 1 to 32 characters of a-z, 0-9, -_. (default: key-1)");
  CLI::App* const importer = add(
      "import", "add an existing key with the secret from standard input, or MinIO's users",
      run_key_import, "app <app.secret\n  godwit key import --minio old-iam-info.zip --dry-run");
  CLI::Option* const minio = importer->add_option(
      "--minio", a->minio_export,
      "the ZIP file of mc admin cluster iam export; exits with 1 if any key differs");
  importer
      ->add_option("--root-user", a->root_user,
                   "MINIO_ROOT_USER, to import that user's service accounts too")
      ->needs(minio);
  importer->add_flag("-n,--dry-run", a->dry_run, "print the keys without adding them")
      ->needs(minio);
  add("list", "list the access keys and their rights", run_key_list, "--json")->alias("ls");
  add_grant_options(
      *add("allow", "add rights to an access key", run_key_allow, "app photos/2026/ --read --list"),
      a);
  add_grant_options(
      *add("deny", "remove rights from an access key", run_key_deny, "app photos --delete"), a);
  add("revoke", "delete an access key, and invalidate its links", run_key_revoke, "app")
      ->alias("rm")
      ->add_flag("-n,--dry-run", a->dry_run, "print the key without revoking it");
  add_service_command(key, chosen, a, "reencrypt",
                      "protect all access keys, policies and ACLs with the first cluster secret",
                      run_key_reencrypt)
      .footer(
          "\nExits with 0 if no record needs another secret.\n\nExamples:\n  godwit key reencrypt")
      ->add_flag("--discard", a->discard,
                 "give up the object ACLs and SSE-S3 objects of a lost secret");
}

}  // namespace godwit::cli
