#include "objects/acl.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "objects/protocol/xml.h"
#include "objects/public_access.h"
#include "objects/records/cluster_secret.h"
#include "objects/uploads_table.h"
#include "objects/versions.h"

namespace godwit::objects {
namespace {

constexpr std::string_view kAllUsers = "http://acs.amazonaws.com/groups/global/AllUsers";
constexpr std::string_view kOwnerXml = "<ID>godwit</ID><DisplayName>godwit</DisplayName>";

std::string grant_xml(std::string_view type, std::string_view grantee,
                      std::string_view permission) {
  return fmt::format(R"(<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" )"
                     R"(xsi:type="{}">{}</Grantee><Permission>{}</Permission></Grant>)",
                     type, grantee, permission);
}

std::unexpected<S3Error> unsupported_grant() {
  return refuse(kNotImplemented,
                "each <Grant> must be part of the ACL private, public-read or "
                "public-read-write: use a bucket policy for other grants");
}

}  // namespace

std::string_view acl_name(Acl acl) {
  constexpr std::array kNames{"private", "public-read", "public-read-write"};
  return kNames.at(std::to_underlying(acl));
}

S3Result<Acl> parse_canned_acl(std::string_view name) {
  for (const Acl acl : {Acl::owner_only, Acl::public_read, Acl::public_read_write}) {
    if (name == acl_name(acl)) return acl;
  }
  // An object always belongs to its bucket.
  if (name == "bucket-owner-full-control" || name == "bucket-owner-read") return Acl::owner_only;
  const bool is_known =
      name == "authenticated-read" || name == "aws-exec-read" || name == "log-delivery-write";
  return refuse(is_known ? kNotImplemented : kInvalidArgument,
                "x-amz-acl must be private, public-read or public-read-write");
}

S3Result<Acl> parse_acl_document(std::string_view xml) {
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, "AccessControlPolicy"));
  GODWIT_CHECK(root.expect("Owner{}? AccessControlList{}"));
  if (const XmlElement* const owner = root.find("Owner")) {
    GODWIT_CHECK(owner->expect("ID? DisplayName?"));
    if (const std::string id = owner->text_of("ID"); !id.empty() && id != "godwit")
      return refuse(kNotImplemented, "the <Owner> cannot be changed: its <ID> must be godwit");
  }
  const XmlElement& grants = *root.all("AccessControlList").front();
  GODWIT_CHECK(grants.expect("Grant{}+"));
  std::set<std::string> everyone;
  for (const XmlElement& grant : grants.children) {
    GODWIT_CHECK(grant.expect("Grantee{} Permission"));
    const XmlElement& grantee = *grant.all("Grantee").front();
    GODWIT_CHECK(grantee.expect("ID? DisplayName? URI? EmailAddress?"));
    const std::string permission = grant.text_of("Permission");
    const std::string id = grantee.text_of("ID");
    const std::string uri = grantee.text_of("URI");
    if (!grantee.text_of("EmailAddress").empty()) return unsupported_grant();
    if (uri == kAllUsers && id.empty()) {
      everyone.insert(permission);
    } else if (id != "godwit" || !uri.empty() || permission != "FULL_CONTROL") {
      return unsupported_grant();
    }
  }
  if (everyone.empty()) return Acl::owner_only;
  if (everyone == std::set<std::string>{"READ"}) return Acl::public_read;
  if (everyone == std::set<std::string>{"READ", "WRITE"}) return Acl::public_read_write;
  return unsupported_grant();
}

std::string acl_document(Acl acl) {
  const std::string everyone = fmt::format("<URI>{}</URI>", kAllUsers);
  std::string grants;
  if (acl != Acl::owner_only) grants += grant_xml("Group", everyone, "READ");
  if (acl == Acl::public_read_write) grants += grant_xml("Group", everyone, "WRITE");
  grants += grant_xml("CanonicalUser", kOwnerXml, "FULL_CONTROL");
  return fmt::format(R"(<AccessControlPolicy xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)"
                     "<Owner>{}</Owner><AccessControlList>{}</AccessControlList>"
                     "</AccessControlPolicy>",
                     kOwnerXml, grants);
}

bool bucket_acl_allows(Acl acl, Action action) {
  if (action.name == "ListBucket") return acl != Acl::owner_only;
  return acl == Acl::public_read_write &&
         (action.name == "PutObject" || action.name == "DeleteObject" ||
          action.name == "AbortMultipartUpload" || action.name == "ListMultipartUploadParts");
}

S3Result<std::string> normalize_acl(std::string_view name, const std::string& /*bucket*/) {
  GODWIT_TRY(const Acl acl, parse_canned_acl(name));
  return std::string(acl_name(acl));
}

S3Task<Acl> ObjectAcl::get(const group::ReadResult& read) const {
  if (object.bucket.state->settings->ignores_acls()) co_return Acl::owner_only;
  const replica::VersionAttributes attributes = attributes_of(object, version_of(read).written);
  GODWIT_CO_TRY(Metadata latest,
                co_await attributes.latest(replica::Attribute::acl, read.object.info.metadata));
  const std::string secrets =
      object_secrets(config.cluster_secret, bucket_name, object.bucket.state->settings->fields);
  const ProtectedBy secret =
      verify_grant(secrets, bucket_name, "object", object.key, latest.user[kAclMetadata]);
  co_return secret == ProtectedBy::none ? Acl::owner_only : Acl::public_read;
}

S3Task<void> ObjectAcl::set(const group::ReadResult& read, Acl acl) const {
  const VersionId version = version_of(read);
  replica::AttributeRecord changed{object.key, version.id, {}};
  if (acl != Acl::owner_only) {
    GODWIT_CO_TRY(changed.fields[kAclMetadata], co_await grant(acl));
  }
  const UploadTable records(object.bucket);
  const std::string key = attribute_key(replica::Attribute::acl, object.key, version.written);
  GODWIT_CO_CHECK(co_await records.write(key, changed.encode()));
  co_return S3Result<void>();
}

S3Task<std::string> ObjectAcl::grant(Acl acl) const {
  GODWIT_CO_CHECK(check_public_acl(object.bucket.state->settings->limits));
  if (acl != Acl::public_read) {
    co_return refuse(kNotImplemented, "the ACL of an object must be private or public-read");
  }
  GODWIT_CO_CHECK(check_can_grant(config.cluster_secret));
  std::shared_ptr<const BucketSettings> settings = object.bucket.state->settings;
  if (!settings->fields.contains(kObjectSecretsField)) {
    const Buckets::Edit mark = [this](Fields& fields) {
      fields["has_public_objects"] = "1";
      keep_object_secrets(object.bucket.context.world(), config.cluster_secret, bucket_name,
                          fields);
    };
    const S3Result<void> marked = co_await buckets.edit(bucket_name, request_id, mark);
    // Of many concurrent first uploads, only one needs to succeed in changing the record.
    GODWIT_CO_TRY(const auto changed, co_await buckets.settings(bucket_name));
    if (changed) settings = changed;
    if (!settings->fields.contains(kObjectSecretsField)) GODWIT_CO_CHECK(marked);
  }
  const std::string secrets = object_secrets(config.cluster_secret, bucket_name, settings->fields);
  co_return grant_mac(secrets, bucket_name, "object", object.key);
}

}  // namespace godwit::objects
