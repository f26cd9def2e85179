#include "objects/public_access.h"

#include <algorithm>

#include "base/packing.h"

#include <array>
#include <utility>

#include "objects/acl.h"
#include "objects/policy.h"
#include "objects/protocol/xml.h"

namespace godwit::objects {
namespace {

constexpr std::string_view kAccessBlockRoot = "PublicAccessBlockConfiguration";
constexpr std::array<std::pair<std::string_view, bool AccessLimits::*>, 4> kAccessBlockFlags{
    {{"BlockPublicAcls", &AccessLimits::blocks_public_acls},
     {"IgnorePublicAcls", &AccessLimits::ignores_public_acls},
     {"BlockPublicPolicy", &AccessLimits::blocks_public_policy},
     {"RestrictPublicBuckets", &AccessLimits::ignores_public_policy}}};

S3Result<AccessLimits> parse_access_block(std::string_view xml) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, kAccessBlockRoot));
  GODWIT_CHECK(
      root.expect("BlockPublicAcls? IgnorePublicAcls? BlockPublicPolicy? RestrictPublicBuckets?"));
  AccessLimits limits;
  for (const auto& [name, flag] : kAccessBlockFlags) {
    GODWIT_TRY(const std::optional<bool> value, root.flag_of(name));
    limits.*flag = value.value_or(false);
  }
  return limits;
}

std::string access_block_document(const AccessLimits& limits) {
  XmlWriter document(kAccessBlockRoot);
  for (const auto& [name, flag] : kAccessBlockFlags) document.flag(name, limits.*flag);
  return document.finish();
}

S3Result<std::string> parse_ownership(std::string_view xml) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "OwnershipControls"));
  GODWIT_CHECK(root.expect("Rule{}"));
  GODWIT_CHECK(root.children.front().expect("ObjectOwnership"));
  return root.children.front().text_of("ObjectOwnership");
}

bool ownership_disables_acls(std::string_view xml) {
  const S3Result<std::string> ownership = parse_ownership(xml);
  return !ownership || *ownership == kOwnerEnforced;
}

}  // namespace

AccessLimits access_limits_in(const Fields& fields) {
  AccessLimits limits;
  if (const auto block = fields.find(kAccessBlockSetting.field); block != fields.end()) {
    const S3Result<AccessLimits> parsed = parse_access_block(block->second);
    for (const auto& [name, flag] : kAccessBlockFlags) limits.*flag = !parsed || (*parsed).*flag;
  }
  const auto ownership = fields.find(kOwnershipSetting.field);
  limits.disables_acls = ownership != fields.end() && ownership_disables_acls(ownership->second);
  return limits;
}

S3Result<void> check_public_acl(const AccessLimits& limits) {
  if (limits.disables_acls) {
    return refuse(S3Code{400, "AccessControlListNotSupported"},
                  "the bucket's object ownership is BucketOwnerEnforced: use a bucket policy");
  }
  if (!limits.blocks_public_acls) return {};
  return refuse(kAccessDenied, "the bucket's public access block has BlockPublicAcls");
}

S3Result<void> check_access_limits(const Fields& fields, const std::string& bucket,
                                   BucketSetting setting, std::string_view text) {
  const std::string_view field = setting.field;
  const AccessLimits limits = access_limits_in(fields);
  const std::string_view private_acl = acl_name(Acl::owner_only);
  if (field == kAclSetting.field && text != private_acl) return check_public_acl(limits);
  if (field == kPolicySetting.field && limits.blocks_public_policy) {
    GODWIT_TRY(const BucketPolicy policy, BucketPolicy::parse(text, bucket));
    if (policy.is_public())
      return refuse(kAccessDenied, "the bucket's public access block has BlockPublicPolicy");
  }
  const auto acl = fields.find(kAclSetting.field);
  const bool has_public_acl = acl != fields.end() && acl->second != private_acl;
  if (field == kOwnershipSetting.field && has_public_acl && ownership_disables_acls(text)) {
    return refuse(kAclConflictsWithOwnership, "make the bucket's ACL private first");
  }
  return {};
}

std::string without_revoked_access(const std::string& bucket, const std::string& record,
                                   const std::string& other) {
  Fields own = Unpacker(record).pairs();
  const Fields theirs = Unpacker(other).pairs();
  const auto has_public_policy = [&bucket](const Fields& fields) {
    const auto text = fields.find(kPolicySetting.field);
    const auto policy = BucketPolicy::parse(text == fields.end() ? "" : text->second, bucket);
    return policy && policy->is_public();
  };
  const auto has_public_acl = [](const Fields& fields) {
    const auto acl = fields.find(kAclSetting.field);
    return acl != fields.end() && acl->second != acl_name(Acl::owner_only);
  };
  // The other policy may grant rights that have been revoked since, and this one may deny some.
  AccessLimits limits = access_limits_in(own);
  const AccessLimits before = limits;
  const AccessLimits their_limits = access_limits_in(theirs);
  for (const auto& [name, flag] : kAccessBlockFlags) limits.*flag |= their_limits.*flag;
  limits.ignores_public_policy |= has_public_policy(own) && !has_public_policy(theirs);
  limits.ignores_public_acls |= their_limits.disables_acls && !limits.disables_acls;
  const bool is_made_private = has_public_acl(own) && !has_public_acl(theirs);
  if (is_made_private) own.erase(kAclSetting.field);
  const auto has_changed = [&](const auto& each) {
    const auto& [name, flag] = each;
    return limits.*flag != before.*flag;
  };
  if (std::ranges::any_of(kAccessBlockFlags, has_changed)) {
    own[kAccessBlockSetting.field] = access_block_document(limits);
  } else if (!is_made_private) {
    return record;
  }
  Packer packer;
  packer.add(own);
  return packer.take();
}

S3Result<std::string> normalize_access_block(std::string_view xml, const std::string& /*bucket*/) {
  GODWIT_TRY(const AccessLimits limits, parse_access_block(xml));
  return access_block_document(limits);
}

S3Result<std::string> ownership_document(std::string_view ownership) {
  if (ownership != kOwnerEnforced && ownership != "BucketOwnerPreferred" &&
      ownership != "ObjectWriter") {
    return refuse(
        kInvalidArgument,
        "the object ownership must be BucketOwnerEnforced, BucketOwnerPreferred or ObjectWriter");
  }
  return XmlWriter("OwnershipControls").open("Rule").add("ObjectOwnership", ownership).finish();
}

S3Result<std::string> normalize_ownership(std::string_view xml, const std::string& /*bucket*/) {
  GODWIT_TRY(const std::string ownership, parse_ownership(xml));
  return ownership_document(ownership);
}

}  // namespace godwit::objects
