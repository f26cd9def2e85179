#pragma once

#include <string>

#include "objects/buckets.h"
#include "objects/protocol/action.h"
#include "objects/records/cluster_secret.h"
#include "replica/format/version_attributes.h"

/// Canned ACLs of buckets and objects (docs/decisions/0054-public-access.md).
namespace godwit::objects {

using replica::kAclMetadata;

/// Errors: NotImplemented for the other canned ACLs of S3; InvalidArgument.
[[nodiscard]] S3Result<Acl> parse_canned_acl(std::string_view name);
/// Returns the canned ACL that is equivalent to an <AccessControlPolicy>.
/// Errors: MalformedXML; NotImplemented if there is no such ACL.
[[nodiscard]] S3Result<Acl> parse_acl_document(std::string_view xml);
[[nodiscard]] std::string acl_document(Acl acl);
[[nodiscard]] std::string_view acl_name(Acl acl);
/// Returns true if a bucket's ACL allows `action` to everyone. As in S3, reading a bucket means
/// listing it.
[[nodiscard]] bool bucket_acl_allows(Acl acl, Action action);

[[nodiscard]] S3Result<std::string> normalize_acl(std::string_view name, const std::string& bucket);
inline constexpr BucketSetting kAclSetting{
    .field = kAclField, .missing = {}, .normalize = normalize_acl, .grants_access = true};

/// The ACL of one object. The initial ACL is part of the object's metadata, so that it changes
/// atomically with the data. A later change is a system record for that version of the object.
/// Errors of all calls: those of the group. Thread safety: event loop thread only.
struct ObjectAcl {
  Buckets& buckets;
  const Config& config;
  const std::string& bucket_name;
  const RequestId& request_id;
  const Object& object;

  /// Returns the ACL of the version that a read of the object returned.
  [[nodiscard]] S3Task<Acl> get(const group::ReadResult& read) const;
  /// Changes the ACL of that version, without moving data. Errors: also those of `grant`.
  [[nodiscard]] S3Task<void> set(const group::ReadResult& read, Acl acl) const;
  /// Prepares the bucket for a public object, and returns the value for `kAclMetadata`.
  /// Errors: NotImplemented unless `acl` is public-read and the node has a cluster secret;
  /// those of `check_public_acl`.
  [[nodiscard]] S3Task<std::string> grant(Acl acl) const;
};

}  // namespace godwit::objects
