#include "config/minio_iam.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>

#include "base/text.h"
#include "objects/protocol/wildcard.h"
#include "objects/records/access_keys.h"

namespace godwit::config {
namespace {

using IamJson = nlohmann::json;
using objects::Right;

constexpr std::size_t kMaxIamFileSize = 64 << 20;

std::unexpected<Error> bad_export(std::string_view problem) {
  return fail(Error(Code::invalid_argument, fmt::format("invalid IAM export: {}", problem))
                  .with_hint("pass the ZIP file that mc admin cluster iam export writes"));
}

/// Reads a little-endian number. Bytes beyond the end count as 0.
std::size_t zip_number(std::string_view zip, std::size_t at, std::size_t bytes) {
  std::size_t number = 0;
  for (std::size_t i = 0; i < bytes && at + i < zip.size(); ++i)
    number |= std::size_t{static_cast<unsigned char>(zip[at + i])} << (8 * i);
  return number;
}

/// Extracts the file whose central directory entry is at `entry` (PKWARE's APPNOTE, section 4.3).
std::optional<std::string> unzip_entry(std::string_view zip, std::size_t entry) {
  const std::size_t size = zip_number(zip, entry + 24, 4);
  const std::size_t header = zip_number(zip, entry + 42, 4);
  const std::size_t start =
      header + 30 + zip_number(zip, header + 26, 2) + zip_number(zip, header + 28, 2);
  if (start > zip.size() || size > kMaxIamFileSize) return std::nullopt;
  std::string stored(zip.substr(start, zip_number(zip, entry + 20, 4)));
  std::string text(size, '\0');
  if (zip_number(zip, entry + 10, 2) == 0) {
    text = stored;
  } else {
    z_stream stream{};
    stream.next_in = reinterpret_cast<Bytef*>(stored.data());
    stream.avail_in = static_cast<uInt>(stored.size());
    stream.next_out = reinterpret_cast<Bytef*>(text.data());
    stream.avail_out = static_cast<uInt>(text.size());
    if (inflateInit2(&stream, -MAX_WBITS) != Z_OK) return std::nullopt;
    const int status = inflate(&stream, Z_FINISH);
    inflateEnd(&stream);
    if (status != Z_STREAM_END) return std::nullopt;
  }
  const uLong crc = crc32_z(0, reinterpret_cast<const Bytef*>(text.data()), text.size());
  if (crc != zip_number(zip, entry + 16, 4)) return std::nullopt;
  return text;
}

/// Parses the JSON file `name` of the export. A missing file is an empty object.
Result<void> read_iam_file(std::string_view zip, const std::string& name, IamJson& document) {
  document = IamJson::object();
  const std::size_t end = zip.rfind("PK\x05\x06");
  if (end == std::string_view::npos) return bad_export("the file is not a ZIP file");
  std::size_t entry = zip_number(zip, end + 16, 4);
  for (std::size_t left = zip_number(zip, end + 10, 2); left > 0; --left) {
    if (entry + 46 > zip.size()) return bad_export("the ZIP file is damaged");
    const std::size_t name_size = zip_number(zip, entry + 28, 2);
    if (zip.substr(entry + 46, name_size) == "iam-assets/" + name) {
      const std::optional<std::string> text = unzip_entry(zip, entry);
      document = IamJson::parse(text.value_or(""), nullptr, /*allow_exceptions=*/false);
      if (!document.is_object()) return bad_export(name + " is damaged");
    }
    entry += 46 + name_size + zip_number(zip, entry + 30, 2) + zip_number(zip, entry + 32, 2);
  }
  return {};
}

/// Returns a member of an object, or null.
const IamJson& iam_member(const IamJson& object, const std::string& name) {
  static const IamJson none;
  const auto found = object.find(name);
  return found == object.end() ? none : *found;
}

std::string iam_text(const IamJson& object, const std::string& name) {
  const IamJson& member = iam_member(object, name);
  return member.is_string() ? member.get<std::string>() : "";
}

/// Reads a member that is a string or a list of strings.
std::vector<std::string> iam_texts(const IamJson& object, const std::string& name) {
  std::vector<std::string> texts;
  for (const IamJson& item : iam_member(object, name)) {
    if (item.is_string()) texts.push_back(item.get<std::string>());
  }
  return texts;
}

/// Collects the rights that policies give to one user.
class RightsCollector {
 public:
  explicit RightsCollector(std::string user) : user_(std::move(user)) {}

  void add_policy(const std::string& name, const IamJson& policy) {
    const IamJson& statements = iam_member(policy, "Statement");
    if (!statements.is_array()) {
      has_deny_ = true;
      warn(name, "is missing from the export, so the key gets no rights");
      return;
    }
    for (const IamJson& statement : statements) add_statement(name, statement);
  }

  [[nodiscard]] MinioKey result() const {
    return {.key = has_deny_ ? objects::AccessKey() : rights_,
            .warnings = {warnings_.begin(), warnings_.end()}};
  }
  /// Returns true if some statement allows every S3 action.
  [[nodiscard]] bool administers() const { return administers_; }

 private:
  void warn(const std::string& policy, std::string_view problem) {
    warnings_.insert(fmt::format("the policy '{}' {}", policy, problem));
  }

  void add_statement(const std::string& policy, const IamJson& statement) {
    if (iam_text(statement, "Effect") != "Allow") {
      has_deny_ = true;
      warn(policy, "has a Deny, which rights cannot express, so the key gets no rights");
      return;
    }
    if (statement.contains("NotAction") || statement.contains("NotResource")) {
      warn(policy, "has a statement with NotAction or NotResource, which is omitted");
      return;
    }
    constexpr std::array kActions{"s3:getobject", "s3:putobject", "s3:deleteobject",
                                  "s3:listbucket"};
    for (const std::string& action : iam_texts(statement, "Action")) {
      administers_ = administers_ || action == "s3:*" || action == "*";
      if (action.starts_with("admin:")) warn(policy, "has admin actions, which are omitted");
      for (std::size_t i = 0; i < kActions.size(); ++i) {
        if (objects::matches_wildcard(lower(action), kActions.at(i)))
          add_right(policy, statement, objects::kRights.at(i));
      }
    }
  }

  void add_right(const std::string& policy, const IamJson& statement, Right right) {
    const IamJson& condition = iam_member(statement, "Condition");
    const IamJson& like = iam_member(condition, "StringLike");
    std::vector<std::string> prefixes = iam_texts(like, "s3:prefix");
    const bool limits_prefix =
        right == Right::list && condition.size() == 1 && like.size() == 1 && !prefixes.empty();
    if (!condition.empty() && !limits_prefix) {
      warn(policy, "has a statement with a condition, which is omitted");
      return;
    }
    if (!limits_prefix) prefixes = {"*"};
    constexpr std::string_view kArn = "arn:aws:s3:::";
    for (std::string resource : iam_texts(statement, "Resource")) {
      if (resource.starts_with(kArn)) resource.erase(0, kArn.size());
      const std::string bucket = resource.substr(0, resource.find('/'));
      if (right != Right::list) {
        if (resource != bucket) add_pattern(policy, right, resource);
        if (resource == bucket && bucket.ends_with('*')) add_pattern(policy, right, bucket + "/*");
      } else if (resource == bucket || resource == bucket + "/*") {  // MinIO accepts both
        for (const std::string& prefix : prefixes)
          add_pattern(policy, right, fmt::format("{}/{}", bucket, prefix));
      }
    }
  }

  /// Grants `right` on `resource`, if that has the form "BUCKET/PREFIX*".
  void add_pattern(const std::string& policy, Right right, std::string resource) {
    constexpr std::string_view kVariable = "${aws:username}";
    if (const std::size_t at = resource.find(kVariable); at != std::string::npos)
      resource.replace(at, kVariable.size(), user_);
    std::string pattern = resource.substr(0, resource.size() - 1);
    if (pattern.find('/') + 1 == pattern.size()) pattern.resize(pattern.size() - 1);
    if (!resource.ends_with('*') || pattern.contains('?') || pattern.contains("${") ||
        !objects::check_pattern(pattern)) {
      warn(policy, fmt::format("names '{}', which is not a prefix and is omitted", resource));
      return;
    }
    std::vector<std::string>& patterns = rights_.*objects::patterns_of(right);
    if (std::ranges::count(patterns, pattern) == 0) patterns.push_back(std::move(pattern));
  }

  std::string user_;
  objects::AccessKey rights_;
  std::set<std::string> warnings_;
  bool has_deny_ = false;
  bool administers_ = false;
};

/// Completes a key whose rights are known. `account` is its entry in the export.
MinioKey finish_key(MinioKey found, const std::string& id, const IamJson& account) {
  found.key.id = id;
  found.key.secret = iam_text(account, "secretKey");
  const auto reject = [&found](std::string why) {
    found.is_usable = false;
    found.warnings = {std::move(why)};
  };
  const std::string status = iam_text(account, "status");
  const std::string expiration = iam_text(account, "expiration");
  if (const auto valid = objects::check_credentials(id, found.key.secret); !valid)
    reject(valid.error().message());
  if (!expiration.empty() && !expiration.starts_with("1970-") && !expiration.starts_with("0001-"))
    reject("the key has an expiry date, which godwit cannot enforce");
  if (status != "enabled" && status != "on") reject("the key is disabled");
  return found;
}

/// Warns if the key has all four rights on a bucket, which means more in godwit than in MinIO.
void warn_of_ownership(MinioKey& found) {
  for (const std::string& pattern : found.key.list) {
    if (pattern.contains('/') || !found.key.may(Right::own, pattern, "")) continue;
    found.warnings.push_back(fmt::format(
        "the key becomes an owner of '{}': it can also change settings, release legal holds and "
        "bypass governance locks; to prevent that, remove one right with `godwit key deny`, and "
        "grant that right in the bucket's policy",
        pattern));
  }
}

struct IamExport {
  IamJson policies, users, groups, accounts, user_policies, group_policies;

  [[nodiscard]] RightsCollector rights_of(const std::string& user) const {
    std::string names = iam_text(iam_member(user_policies, user), "policy");
    for (const auto& group : groups.items()) {
      if (iam_text(group.value(), "status") == "enabled" &&
          std::ranges::count(iam_texts(group.value(), "members"), user) > 0) {
        names += "," + iam_text(iam_member(group_policies, group.key()), "policy");
      }
    }
    RightsCollector rights(user);
    for (const std::string_view listed : split(names, ',')) {
      const std::string name(trim(listed));
      if (!name.empty()) rights.add_policy(name, iam_member(policies, name));
    }
    return rights;
  }

  [[nodiscard]] MinioKey user_key(const std::string& id) const {
    const RightsCollector rights = rights_of(id);
    MinioKey found = rights.result();
    if (!rights.administers()) warn_of_ownership(found);
    return finish_key(std::move(found), id, iam_member(users, id));
  }

  /// A service account has the rights of its user, limited by its own policy if it has one.
  [[nodiscard]] MinioKey account_key(const std::string& id) const {
    const IamJson& account = iam_member(accounts, id);
    const std::string parent = iam_text(account, "parent");
    const RightsCollector inherited = rights_of(parent);
    MinioKey found = inherited.result();
    bool administers = inherited.administers();
    if (const IamJson& policy = iam_member(account, "sessionPolicy");
        !iam_member(policy, "Statement").empty()) {
      RightsCollector own(parent);
      own.add_policy(id, policy);
      const MinioKey limit = own.result();
      found.key = objects::without_new_rights({found.key}, {limit.key}).front();
      std::ranges::copy(limit.warnings, std::back_inserter(found.warnings));
      administers = administers && own.administers();
    }
    if (iam_text(iam_member(users, parent), "status") != "enabled") {
      found.key = {};
      found.warnings = {fmt::format(
          "the key gets no rights, because its user '{}' is disabled, external or the root user",
          parent)};
    }
    if (!administers) warn_of_ownership(found);
    return finish_key(std::move(found), id, account);
  }
};

}  // namespace

Result<std::vector<MinioKey>> parse_minio_export(std::string_view zip) {
  IamExport iam;
  GODWIT_CHECK(read_iam_file(zip, "policies.json", iam.policies));
  GODWIT_CHECK(read_iam_file(zip, "users.json", iam.users));
  GODWIT_CHECK(read_iam_file(zip, "groups.json", iam.groups));
  GODWIT_CHECK(read_iam_file(zip, "svcaccts.json", iam.accounts));
  GODWIT_CHECK(read_iam_file(zip, "user_mappings.json", iam.user_policies));
  GODWIT_CHECK(read_iam_file(zip, "group_mappings.json", iam.group_policies));
  if (iam.policies.empty()) return bad_export("iam-assets/policies.json is missing");
  std::vector<MinioKey> keys;
  for (const auto& user : iam.users.items()) keys.push_back(iam.user_key(user.key()));
  for (const auto& account : iam.accounts.items()) keys.push_back(iam.account_key(account.key()));
  return keys;
}

}  // namespace godwit::config
