#include "objects/policy.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "base/text.h"
#include "objects/protocol/policy_pattern.h"

namespace godwit::objects {
namespace {

using nlohmann::json;

constexpr Bytes kMaxPolicySize = 20 * kKiB;
/// Limits the sum of `search_length` over a policy, and so the time that a tenant's policy can
/// take.
constexpr std::size_t kMaxPolicySearch = 1024;
constexpr std::string_view kResourceArn = "arn:aws:s3:::";
/// The principal of each statement of a session policy. Matches no key's ID.
constexpr std::string_view kSessionHolder = "(session)";
constexpr std::string_view kUserArn = "arn:aws:iam:::user/";

std::unexpected<S3Error> bad_policy(std::string_view element, std::string_view problem) {
  return refuse(kMalformedPolicy, fmt::format("'{}' {}", element.substr(0, 100), problem));
}

/// Returns true if `s3:ExistingObjectTag` applies to an action.
bool sees_object_tags(std::string_view name) {
  return name.starts_with("GetObject") || (is_object_action(name) && name.ends_with("Tagging"));
}

/// Parses JSON. Rejects duplicate members, because one of them would be ignored.
S3Result<json> parse_policy_json(std::string_view text) {
  std::vector<std::set<std::string>> open_objects;
  std::optional<std::string> duplicate;
  const auto watch = [&](int /*depth*/, json::parse_event_t event, const json& value) {
    if (event == json::parse_event_t::object_start) open_objects.emplace_back();
    if (event == json::parse_event_t::object_end) open_objects.pop_back();
    if (event == json::parse_event_t::key &&
        !open_objects.back().insert(value.get<std::string>()).second) {
      duplicate = value.get<std::string>();
    }
    return true;
  };
  json document = json::parse(text, watch, /*allow_exceptions=*/false);
  if (document.is_discarded()) return bad_policy("Policy", "is not valid JSON");
  if (duplicate) return bad_policy(*duplicate, "occurs twice");
  return S3Result<json>(std::in_place, std::move(document));
}

/// Checks the members of the object `name`. Both lists are separated by spaces.
S3Result<void> expect_members(const json& object, std::string_view name, std::string_view required,
                              std::string_view optional) {
  if (!object.is_object()) return bad_policy(name, "must be a JSON object");
  for (const auto& member : object.items()) {
    const auto is_in = [&](std::string_view list) {
      return std::ranges::count(split(list, ' '), member.key()) > 0;
    };
    if (!is_in(required) && !is_in(optional)) {
      return bad_policy(member.key(), fmt::format("is not supported in '{}'", name));
    }
  }
  for (const std::string_view member : split(required, ' ')) {
    if (!object.contains(member))
      return bad_policy(member, fmt::format("is missing in '{}'", name));
  }
  return {};
}

/// Reads a member that is a string or a list of strings. REQUIRES: the member exists.
S3Result<std::vector<std::string>> policy_strings(const json& object, const std::string& name) {
  GODWIT_ASSERT(object.contains(name));
  const json& member = object.at(name);
  const auto is_string = [](const json& item) { return item.is_string(); };
  // Iterating over a string yields the string itself.
  if (member.empty() || member.is_object() || !std::ranges::all_of(member, is_string)) {
    return bad_policy(name, "must be a string or a list of strings");
  }
  std::vector<std::string> values;
  for (const json& item : member) {
    values.push_back(item.get<std::string>());
    if (values.back().contains("${"))
      return bad_policy(values.back(), "has a variable, which is not supported");
  }
  return values;
}

bool matches_any_pattern(const std::vector<std::string>& patterns, std::string_view text) {
  return std::ranges::any_of(
      patterns, [&](const std::string& pattern) { return matches_policy_pattern(pattern, text); });
}

S3Result<void> check_search_length(const std::vector<PolicyStatement>& statements) {
  std::size_t length = 0;
  for (const PolicyStatement& statement : statements) {
    for (const std::string& pattern : statement.resources) length += search_length(pattern);
    for (const PolicyCondition& condition : statement.conditions) {
      for (const std::string& pattern : condition.values) length += search_length(pattern);
    }
  }
  if (length <= kMaxPolicySearch) return {};
  return bad_policy("Policy", "has more than 1,024 characters between the '*' of its patterns");
}

/// Returns true for an action of a feature that godwit lacks, which no request can perform.
bool is_unimplemented_action(std::string_view name) {
  constexpr std::array kFeatures{"Accelerate",    "Analytics", "Inventory", "Listen",
                                 "Logging",       "Metrics",   "Replicat",  "RequestPayment",
                                 "RestoreObject", "Torrent",   "Website"};
  return std::ranges::any_of(kFeatures, [&](const char* word) { return name.contains(word); });
}

S3Result<void> add_principals(const json& principal, PolicyStatement& statement) {
  if (principal == "*") {
    statement.principals.emplace("*");
    return {};
  }
  GODWIT_CHECK(expect_members(principal, "Principal", "AWS", ""));
  GODWIT_TRY(const auto names, policy_strings(principal, "AWS"));
  for (const std::string& name : names) {
    const std::string id = name.starts_with(kUserArn) ? name.substr(kUserArn.size()) : "";
    if (name != "*" && (id.empty() || id.find_first_of("*?(") != std::string::npos)) {
      return bad_policy(name, fmt::format("is not a Principal: write * or {}KEY_ID", kUserArn));
    }
    statement.principals.insert(name == "*" ? name : id);
  }
  return {};
}

/// Adds the actions that `pattern` names. REQUIRES: the effect and the principals are set.
S3Result<void> add_actions(const std::string& pattern, PolicyStatement& statement) {
  GODWIT_ASSERT(!statement.principals.empty());
  const bool is_deny = statement.effect == PolicyEffect::deny;
  const bool is_public = !is_deny && statement.principals.contains("*");
  const auto matches = [lowered = lower(pattern)](std::string_view name) {
    return matches_policy_pattern(lowered, "s3:" + lower(name));
  };
  std::set<std::string_view> names;
  for (const Action& action : kActions) {
    // Everyone could otherwise take over a bucket whose policy allows "s3:*".
    if (is_public && (action.right == Right::own || action.name == "DeleteBucket")) continue;
    if (action.name == "ListAllMyBuckets" && !statement.principals.contains(kSessionHolder))
      continue;
    if (matches(action.name)) names.insert(action.name);
    if (action.version_name.empty()) continue;
    // A key's right covers both actions, so adding "?versionId" must not evade a Deny.
    if (matches(action.version_name) || (is_deny && matches(action.name)))
      names.insert(action.version_name);
  }
  if (names.empty()) {
    return bad_policy(pattern, is_public ? "is not an Action that can be allowed to everyone"
                                         : "is not a supported Action");
  }
  // These actions reveal what the denied action would, and need the same right of a key.
  if (is_deny && names.contains("ListBucket")) names.insert("ListBucketVersions");
  if (is_deny && names.contains("GetObject")) names.insert("GetObjectAttributes");
  if (is_deny && names.contains("GetObjectVersion")) names.insert("GetObjectVersionAttributes");
  statement.actions.merge(names);
  return {};
}

/// An empty `bucket` admits all buckets. REQUIRES: the actions are set.
S3Result<void> add_resources(const std::vector<std::string>& arns, const std::string& bucket,
                             PolicyStatement& statement) {
  GODWIT_ASSERT(!statement.actions.empty());
  bool has_bucket = false;
  bool has_objects = false;
  for (const std::string& arn : arns) {
    std::string pattern = arn.starts_with(kResourceArn) ? arn.substr(kResourceArn.size()) : "";
    if (bucket.empty() && arn == "*") pattern = arn;
    const std::string named = pattern.substr(0, pattern.find('/'));
    if (bucket.empty() ? named.empty() : !matches_policy_pattern(named, bucket)) {
      return bad_policy(arn, fmt::format("is not a Resource in {}{}", kResourceArn, bucket));
    }
    has_bucket = has_bucket || !pattern.contains('/');
    has_objects = has_objects || pattern.contains('/') || pattern.contains('*');
    statement.resources.push_back(pattern);
  }
  const auto applies = [&](std::string_view name) {
    return is_object_action(name) ? has_objects : has_bucket;
  };
  if (std::ranges::any_of(statement.actions, applies)) return {};
  return bad_policy("Action", "does not apply to any Resource of its statement");
}

bool is_header_condition(std::string_view key) {
  return key.starts_with("s3:") && std::ranges::count(kEncryptionConditions, key.substr(3)) > 0;
}

/// Parses a condition of the operator Bool or Null.
S3Result<PolicyCondition> parse_flag_condition(std::string_view operation, const json& block,
                                               const std::string& key) {
  const bool is_null = operation == "Null";
  if (is_null ? !is_header_condition(key) : !equals_ignoring_case(key, "aws:SecureTransport"))
    return bad_policy(key, fmt::format("is not a supported condition key of {}", operation));
  PolicyCondition condition{.key = PolicyCondition::Key::secure_transport};
  if (is_null) condition = {.key = PolicyCondition::Key::lacks_header, .tag = key.substr(3)};
  for (const json& value : block.at(key)) {
    condition.values.push_back(value.is_string()    ? lower(value.get<std::string>())
                               : value.is_boolean() ? value.dump()
                                                    : "");
  }
  const auto is_boolean = [](const std::string& text) { return text == "true" || text == "false"; };
  if (block.at(key).is_object() || condition.values.empty() ||
      !std::ranges::all_of(condition.values, is_boolean))
    return bad_policy(key, "must be true or false");
  return condition;
}

S3Result<PolicyCondition> parse_address_condition(std::string_view operation, const json& block,
                                                  const std::string& key) {
  if (!equals_ignoring_case(key, "aws:SourceIp"))
    return bad_policy(key, fmt::format("is not a supported condition key of {}", operation));
  PolicyCondition condition{.key = PolicyCondition::Key::source_ip,
                            .is_negated = operation.starts_with("Not")};
  GODWIT_TRY(const auto values, policy_strings(block, key));
  for (const std::string& value : values) {
    const std::optional<IpRange> network = IpRange::parse(value);
    if (!network) return bad_policy(value, "is not an IP address or a range such as 192.0.2.0/24");
    condition.networks.push_back(*network);
  }
  return condition;
}

/// Parses the member `key` of an operator's `block`, and checks that `statement` can have it.
S3Result<PolicyCondition> parse_condition(std::string_view operation, const json& block,
                                          const std::string& key,
                                          const PolicyStatement& statement) {
  if (operation == "Bool" || operation == "Null")
    return parse_flag_condition(operation, block, key);
  if (operation.ends_with("IpAddress")) return parse_address_condition(operation, block, key);
  PolicyCondition condition;
  condition.has_wildcards = operation.ends_with("Like");
  condition.is_negated = operation.contains("Not");
  if (key.starts_with("s3:ExistingObjectTag/")) condition.tags = &PolicyTags::existing;
  if (key.starts_with("s3:RequestObjectTag/")) condition.tags = &PolicyTags::requested;
  if (condition.tags != nullptr) {
    if (statement.principals.contains(kSessionHolder))
      return bad_policy(key, "is not supported in a session policy");
    if (condition.is_negated || statement.effect == PolicyEffect::deny) {
      return bad_policy(key, "is supported only in an Allow, with StringEquals or StringLike");
    }
    condition.key = PolicyCondition::Key::tag;
    condition.tag = key.substr(key.find('/') + 1);
  } else if (is_header_condition(key)) {
    condition.key = PolicyCondition::Key::header;
    condition.tag = key.substr(3);
  } else if (key != "s3:prefix") {
    return bad_policy(key, fmt::format("is not a supported condition key of {}", operation));
  }
  GODWIT_TRY(condition.values, policy_strings(block, key));
  const auto applies = [&](std::string_view action) {
    if (condition.key == PolicyCondition::Key::prefix) return action.starts_with("ListBucket");
    return condition.tags == &PolicyTags::existing ? sees_object_tags(action)
                                                   : action == "PutObject";
  };
  if (std::ranges::any_of(statement.actions, applies)) return condition;
  return bad_policy(key, "does not apply to any Action of its statement");
}

S3Result<void> add_conditions(const json& conditions, PolicyStatement& statement) {
  GODWIT_CHECK(expect_members(
      conditions, "Condition", "",
      "StringEquals StringNotEquals StringLike StringNotLike Bool Null IpAddress NotIpAddress"));
  for (const auto& block : conditions.items()) {
    if (!block.value().is_object() || block.value().empty())
      return bad_policy(block.key(), "must be a JSON object with a condition key");
    for (const auto& member : block.value().items()) {
      GODWIT_TRY(PolicyCondition condition,
                 parse_condition(block.key(), block.value(), member.key(), statement));
      statement.conditions.push_back(std::move(condition));
    }
  }
  return {};
}

/// `bucket` is empty for a session policy.
S3Result<PolicyStatement> parse_statement(const json& object, const std::string& bucket) {
  const char* const required =
      bucket.empty() ? "Effect Action Resource" : "Effect Principal Action Resource";
  GODWIT_CHECK(expect_members(object, "Statement", required, "Sid Condition"));
  const json& effect = object.at("Effect");
  if (effect != "Allow" && effect != "Deny") return bad_policy("Effect", "must be Allow or Deny");
  PolicyStatement statement;
  statement.effect = effect == "Allow" ? PolicyEffect::allow : PolicyEffect::deny;
  if (bucket.empty()) {
    statement.principals.emplace(kSessionHolder);
  } else {
    GODWIT_CHECK(add_principals(object.at("Principal"), statement));
  }
  GODWIT_TRY(auto actions, policy_strings(object, "Action"));
  if (!std::ranges::all_of(actions, is_unimplemented_action))
    std::erase_if(actions, is_unimplemented_action);
  for (const std::string& pattern : actions) GODWIT_CHECK(add_actions(pattern, statement));
  GODWIT_TRY(const auto resources, policy_strings(object, "Resource"));
  GODWIT_CHECK(add_resources(resources, bucket, statement));
  if (object.contains("Condition")) GODWIT_CHECK(add_conditions(object.at("Condition"), statement));
  return statement;
}

bool has_value(const PolicyCondition& condition, std::string_view value) {
  return condition.has_wildcards ? matches_any_pattern(condition.values, value)
                                 : std::ranges::count(condition.values, value) > 0;
}

/// Returns true if `address` meets a condition on the source. An unknown address fails closed.
bool meets_source_condition(const PolicyCondition& condition, std::string_view address,
                            PolicyEffect effect) {
  const std::optional<IpRange> source = IpRange::parse_address(address);
  if (!source) return effect == PolicyEffect::deny;
  const auto has_source = [&](const IpRange& network) { return network.contains(*source); };
  return std::ranges::any_of(condition.networks, has_source) != condition.is_negated;
}

bool meets_header_condition(const PolicyCondition& condition, const std::optional<Tags>& headers,
                            PolicyEffect effect) {
  if (!headers) return effect == PolicyEffect::allow;
  const bool is_present = headers->contains(condition.tag);
  if (condition.key == PolicyCondition::Key::lacks_header)
    return has_value(condition, is_present ? "false" : "true");
  return (is_present && has_value(condition, headers->at(condition.tag))) != condition.is_negated;
}

/// Replaces "*" while a public access block applies, which an owner can lift. Matches no key's ID.
constexpr const char* kBlockedEveryone = "(everyone)";

bool allows_everyone(const PolicyStatement& statement) {
  return statement.effect == PolicyEffect::allow && statement.principals.contains("*");
}

bool is_about(const PolicyStatement& statement, std::string_view principal, Action action) {
  return statement.actions.contains(action.name) &&
         (statement.principals.contains("*") || statement.principals.contains(principal));
}

PolicyEffect effect_of(const std::vector<PolicyStatement>& statements, std::string_view principal,
                       Action action, const std::string& bucket, std::string_view key,
                       const PolicyTags& tags, const ClientOrigin& origin) {
  const std::string resource =
      is_object_action(action.name) ? fmt::format("{}/{}", bucket, key) : bucket;
  const auto is_met = [&](const PolicyCondition& condition, PolicyEffect if_met) {
    using enum PolicyCondition::Key;
    if (condition.key == source_ip)
      return meets_source_condition(condition, origin.address, if_met);
    if (condition.key == secure_transport)
      return has_value(condition, origin.is_secure ? "true" : "false");
    if (condition.key == header || condition.key == lacks_header)
      return meets_header_condition(condition, tags.encryption, if_met);
    if (condition.key == prefix)
      return (action.right == Right::list && has_value(condition, key)) != condition.is_negated;
    const Tags& known = tags.*condition.tags;
    return known.contains(condition.tag) && has_value(condition, known.at(condition.tag));
  };
  PolicyEffect effect = PolicyEffect::none;
  for (const PolicyStatement& statement : statements) {
    const auto holds = [&](const auto& condition) { return is_met(condition, statement.effect); };
    if (is_about(statement, principal, action) &&
        matches_any_pattern(statement.resources, resource) &&
        std::ranges::all_of(statement.conditions, holds)) {
      effect = std::max(effect, statement.effect);
    }
  }
  return effect;
}

S3Result<std::vector<SessionPolicy>> parse_policy_lines(std::string_view lines) {
  if (lines.size() > kMaxPolicySize) return bad_policy("Policy", "exceeds 20 KiB");
  std::vector<SessionPolicy> policies;
  for (const std::string_view line : split(lines, '\n')) {
    GODWIT_TRY(policies.emplace_back(), SessionPolicy::parse(line));
  }
  if (policies.empty()) return bad_policy("Policy", "is empty");
  return policies;
}

/// Returns the action that MinIO checks for a request that needs `action` in S3.
Action action_in_minio(Action action) {
  const std::string_view name = action.name;
  if (name.ends_with("Acl") || name.ends_with("AccessBlock") || name.ends_with("OwnershipControls"))
    return name.starts_with("Get") ? iam("GetBucketPolicy") : iam("PutBucketPolicy");
  const auto* const unversioned = std::ranges::find(kActions, name, &Action::version_name);
  return unversioned == kActions.end() ? action : *unversioned;
}

}  // namespace

S3Result<BucketPolicy> BucketPolicy::parse(std::string_view text, const std::string& bucket_name) {
  if (text.size() > kMaxPolicySize) return bad_policy("Policy", "exceeds 20 KiB");
  GODWIT_TRY(const json document, parse_policy_json(text));
  GODWIT_CHECK(expect_members(document, "Policy", "Statement", "Version Id"));
  const auto version = document.find("Version");
  if (version != document.end() && *version != "2012-10-17" && *version != "2008-10-17") {
    return bad_policy("Version", "must be 2012-10-17");
  }
  BucketPolicy policy{bucket_name};
  const json& listed = document.at("Statement");
  if (listed.is_array()) {
    for (const json& statement : listed) {
      GODWIT_TRY(policy.statements.emplace_back(), parse_statement(statement, bucket_name));
    }
  } else {
    GODWIT_TRY(policy.statements.emplace_back(), parse_statement(listed, bucket_name));
  }
  GODWIT_CHECK(check_search_length(policy.statements));
  return policy;
}

PolicyEffect BucketPolicy::evaluate(std::string_view principal, Action action, std::string_view key,
                                    const PolicyTags& tags, const ClientOrigin& origin) const {
  return effect_of(statements, principal, action, bucket, key, tags, origin);
}

S3Result<SessionPolicy> SessionPolicy::parse(std::string_view text) {
  GODWIT_TRY(BucketPolicy policy, BucketPolicy::parse(text, ""));
  return SessionPolicy{std::move(policy.statements)};
}

bool SessionPolicy::allows(Action action, const std::string& bucket, std::string_view key,
                           const PolicyTags& tags, const ClientOrigin& origin) const {
  return effect_of(statements, kSessionHolder, action, bucket, key, tags, origin) ==
         PolicyEffect::allow;
}

S3Result<std::shared_ptr<const ImportedPolicy>> import_policy(std::string lines) {
  GODWIT_CHECK(parse_policy_lines(lines));
  return std::make_shared<const ImportedPolicy>(ImportedPolicy{std::move(lines)});
}

bool import_allows(const AccessKey& client, Action action, const std::string& bucket,
                   std::string_view key, const PolicyTags& tags, const ClientOrigin& origin) {
  if (!client.imported_policy) return true;
  auto& policies = client.imported_policy->parsed;
  if (!policies) {
    auto parsed = parse_policy_lines(client.imported_policy->lines);
    if (!parsed) return false;
    policies = std::make_shared<std::vector<SessionPolicy>>(*std::move(parsed));
  }
  return std::ranges::all_of(*policies, [&](const SessionPolicy& policy) {
    const auto has = [&](PolicyEffect effect, Action asked) {
      return effect_of(policy.statements, kSessionHolder, asked, bucket, key, tags, origin) ==
             effect;
    };
    using enum PolicyEffect;
    if (has(deny, action)) return false;
    if (action.name.ends_with("Attributes") && !has(allow, iam("GetObject"))) return false;
    return action.is_implied || has(allow, action_in_minio(action)) ||
           (action.name == "ListBucketVersions" && has(allow, iam("ListBucket")));
  });
}

bool BucketPolicy::needs_object_tags(std::string_view principal, Action action) const {
  const auto needs_tags = [&](const PolicyStatement& statement) {
    return is_about(statement, principal, action) &&
           std::ranges::count(statement.conditions, &PolicyTags::existing, &PolicyCondition::tags) >
               0;
  };
  return sees_object_tags(action.name) && std::ranges::any_of(statements, needs_tags);
}

bool BucketPolicy::allows_somewhere(std::string_view principal, Action action) const {
  return std::ranges::any_of(statements, [&](const PolicyStatement& statement) {
    return statement.effect == PolicyEffect::allow && is_about(statement, principal, action);
  });
}

bool BucketPolicy::admits_anonymous() const {
  return std::ranges::any_of(statements, allows_everyone);
}

bool BucketPolicy::is_public() const {
  const auto limits_source = [](const PolicyCondition& condition) {
    return condition.key == PolicyCondition::Key::source_ip && !condition.is_negated &&
           std::ranges::none_of(condition.networks, &IpRange::is_public);
  };
  return std::ranges::any_of(statements, [&](const PolicyStatement& statement) {
    return allows_everyone(statement) && std::ranges::none_of(statement.conditions, limits_source);
  });
}

void BucketPolicy::revoke_from_everyone() {
  for (PolicyStatement& statement : statements) {
    if (statement.effect == PolicyEffect::allow && statement.principals.erase("*") > 0)
      statement.principals.insert(kBlockedEveryone);
  }
}

bool BucketPolicy::publishes_by_tag(std::string_view key, const Tags& tags) const {
  const std::string resource = fmt::format("{}/{}", bucket, key);
  const auto is_met = [&](const PolicyCondition& condition) {
    return condition.tags == &PolicyTags::existing && tags.contains(condition.tag) &&
           has_value(condition, tags.at(condition.tag));
  };
  // Only an Allow can have a condition on a tag.
  return std::ranges::any_of(statements, [&](const PolicyStatement& statement) {
    return (statement.principals.contains("*") ||
            statement.principals.contains(kBlockedEveryone)) &&
           matches_any_pattern(statement.resources, resource) &&
           std::ranges::any_of(statement.conditions, is_met);
  });
}

S3Result<std::string> normalize_policy(std::string_view text, const std::string& bucket) {
  GODWIT_CHECK(BucketPolicy::parse(text, bucket));
  return std::string(text);
}

}  // namespace godwit::objects
