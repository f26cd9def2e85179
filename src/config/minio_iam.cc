#include "config/minio_iam.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>

#include "base/text.h"
#include "config/minio_policy.h"
#include "objects/records/access_keys.h"

namespace godwit::config {
namespace {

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

/// Returns a key that may do only what each of `policies` allows. REQUIRES: there is a policy.
MinioKey key_within(const std::vector<PolicyTranslator>& policies) {
  MinioKey found{policies.at(0).rights()};
  std::string lines;
  for (const PolicyTranslator& policy : policies) {
    if (!lines.empty())
      found.key = objects::without_new_rights({found.key}, {policy.rights()}).at(0);
    std::ranges::copy(policy.warnings(), std::back_inserter(found.warnings));
    lines += policy.text() + "\n";
  }
  const auto imported = objects::import_policy(std::move(lines));
  if (!imported) return {.is_usable = false, .warnings = {imported.error().message}};
  found.key.imported_policy = *imported;
  for (const std::string& pattern : policies.back().administered()) {
    if (found.key.may(objects::Right::own, pattern.substr(0, pattern.find('/')), "")) continue;
    found.warnings.push_back(fmt::format(
        "the key is no owner of '{}', so legal holds, governance bypasses and the bucket's "
        "settings need an Allow in the bucket's policy",
        pattern));
  }
  return found;
}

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

struct IamExport {
  IamJson policies, users, groups, accounts, user_policies, group_policies;
  std::string root_user;

  [[nodiscard]] bool is_root(const std::string& user) const {
    return !user.empty() && user == root_user && !users.contains(user);
  }

  [[nodiscard]] PolicyTranslator policy_of(const std::string& user) const {
    PolicyTranslator policy(user);
    if (is_root(user)) {
      policy.add(user, IamJson::parse(
                           R"({"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]})"));
      return policy;
    }
    std::string names = iam_text(iam_member(user_policies, user), "policy");
    for (const auto& group : groups.items()) {
      if (iam_text(group.value(), "status") == "enabled" &&
          std::ranges::count(iam_texts(group.value(), "members"), user) > 0) {
        names += "," + iam_text(iam_member(group_policies, group.key()), "policy");
      }
    }
    for (const std::string_view listed : split(names, ',')) {
      const std::string name(trim(listed));
      if (!name.empty()) policy.add(name, iam_member(policies, name));
    }
    return policy;
  }

  [[nodiscard]] MinioKey user_key(const std::string& id) const {
    return finish_key(key_within({policy_of(id)}), id, iam_member(users, id));
  }

  /// A service account has the rights of its user, limited by its own policy if it has one.
  [[nodiscard]] MinioKey account_key(const std::string& id) const {
    const IamJson& account = iam_member(accounts, id);
    const std::string parent = iam_text(account, "parent");
    if (!is_root(parent) && iam_text(iam_member(users, parent), "status") != "enabled") {
      const char* const why = users.contains(parent)
                                  ? "is disabled"
                                  : "is not in the export; name the root user with --root-user";
      return {{.id = id}, /*is_usable=*/false, {fmt::format("its user '{}' {}", parent, why)}};
    }
    std::vector<PolicyTranslator> limits{policy_of(parent)};
    const IamJson& own = iam_member(account, "sessionPolicy");
    if (!iam_member(own, "Statement").empty() || !iam_text(own, "Version").empty())
      limits.emplace_back(parent).add(id, own);
    return finish_key(key_within(limits), id, account);
  }
};

}  // namespace

Result<std::vector<MinioKey>> parse_minio_export(std::string_view zip,
                                                 const std::string& root_user) {
  IamExport iam{.root_user = root_user};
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
