#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "world/time.h"

// Creates a cluster's private CA and certificates (RFC 5280), with P-256 keys, and reads the expiry
// of certificates. Thread-safe.
namespace godwit::http {

/// A certificate and its private key, both in PEM format.
struct Identity {
  std::string certificate;
  std::string key;
};

/// Creates a self-signed CA that is valid for 30 years. Errors: internal.
[[nodiscard]] Result<Identity> make_ca(const std::string& name, WallTime now);

/// Issues a certificate for both server and client use, valid for 10 years. The certificate covers
/// `hosts` (names or IP addresses), 127.0.0.1 and localhost.
/// Errors: corrupted if `ca` is damaged; internal.
[[nodiscard]] Result<Identity> issue_certificate(const Identity& ca, const std::string& name,
                                                 const std::vector<std::string>& hosts,
                                                 WallTime now);

struct CertificateInfo {
  std::string subject;
  std::string issuer;
  WallTime expires{};
};

/// Returns the certificates in a PEM text, up to the first damaged certificate.
[[nodiscard]] std::vector<CertificateInfo> parse_certificates(const std::string& pem);
/// Returns when the first certificate of `chain` expires. REQUIRES: `chain` is not empty.
[[nodiscard]] WallTime expiry_of_chain(const std::vector<CertificateInfo>& chain);
/// Returns when `cas` stops verifying one of the certificates that it has issued in `presented`. If
/// it has issued none, returns the last expiry, because a bundle may hold many unused CAs.
/// REQUIRES: `cas` is not empty.
[[nodiscard]] WallTime expiry_of_cas(const std::vector<CertificateInfo>& cas,
                                     const std::vector<CertificateInfo>& presented);

}  // namespace godwit::http
