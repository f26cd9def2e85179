#include "store/s3/s3_dialect.h"

#include "store/etag.h"

namespace godwit::s3 {

void Dialect::observe(const http::Headers& headers) {
  if (has_opaque_etag(headers)) has_opaque_etags = true;
  const bool is_ceph = headers.find("x-amz-request-id").value_or("").starts_with("tx0");
  if (is_ceph) software = Software::ceph;
  // A proxy may replace the first header.
  const bool is_seaweed = headers.find("Server").value_or("").starts_with("SeaweedFS") ||
                          headers.find("seaweed-x-amz-etag");
  if (is_seaweed) software = Software::seaweedfs;
  const bool is_google = headers.find("x-guploader-uploadid").has_value();
  if (!is_google) return;
  if (conditions != Conditions::disabled) conditions = Conditions::generations;
  is_probed = true;
  has_conditional_completion = has_bulk_delete = false;
}

void Dialect::restrict(Capabilities& can) const {
  if (!has_conditions()) can.put_if_absent = can.put_if_match = false;
  if (!has_conditions() || !has_conditional_delete) can.remove_if_match = false;
  if (has_opaque_etags) can.put_returns_md5 = false;
  if (!has_bulk_delete) can.max_removes = 1;
}

bool has_opaque_etag(const http::Headers& headers) {
  return headers.find("x-amz-server-side-encryption").value_or("").starts_with("aws:kms") ||
         headers.find("x-amz-server-side-encryption-customer-algorithm") ||
         headers.find("x-goog-encryption-kms-key-name");
}

std::string mark_opaque(std::string etag) {
  if (ContentEtag::parse(etag)) etag.insert(0, kOpaquePrefix);
  return etag;
}

}  // namespace godwit::s3
