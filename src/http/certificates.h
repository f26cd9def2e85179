#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "world/time.h"

// Creates a cluster's private CA and certificates (RFC 5280), with P-256 keys. Thread-safe.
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

}  // namespace godwit::http
