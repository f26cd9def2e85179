#include "http/certificates.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <memory>
#include <utility>

#include "world/wall_time.h"

namespace godwit::http {
namespace {

template <auto Free>
struct Deleter {
  void operator()(auto* object) const { Free(object); }
};
using Certificate = std::unique_ptr<X509, Deleter<X509_free>>;
using PrivateKey = std::unique_ptr<EVP_PKEY, Deleter<EVP_PKEY_free>>;
using Buffer = std::unique_ptr<BIO, Deleter<BIO_free>>;

/// The contents of a certificate.
struct CertificateRequest {
  std::string name;
  int years = 0;
  std::vector<std::pair<int, std::string>> extensions;  ///< in the syntax of x509v3_config(5)
};

Buffer buffer_of(const std::string& text) {
  return Buffer(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string contents_of(const Buffer& buffer) {
  char* data = nullptr;
  const long size = BIO_ctrl(buffer.get(), BIO_CTRL_INFO, 0, static_cast<void*>(&data));
  return {data, static_cast<std::size_t>(size)};
}

/// Sets the version, a random serial number, the subject and the validity period.
bool describe(X509* certificate, const CertificateRequest& request, WallTime now) {
  constexpr int kSerialBits = 127;
  const std::unique_ptr<BIGNUM, Deleter<BN_free>> serial(BN_new());
  const std::time_t start =
      std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()).count();
  const auto* name = reinterpret_cast<const unsigned char*>(request.name.c_str());
  // The validity starts a day early, for machines whose clock is behind.
  return serial && BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
         X509_set_version(certificate, X509_VERSION_3) == 1 &&
         X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_ASC, name,
                                    -1, -1, 0) == 1 &&
         ASN1_TIME_adj(X509_getm_notBefore(certificate), start, -1, 0) != nullptr &&
         ASN1_TIME_adj(X509_getm_notAfter(certificate), start, 365 * request.years, 0) != nullptr;
}

bool add_extensions(X509* certificate, X509* issuer, CertificateRequest request) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  // Python 3.13, and so Patroni, rejects certificates without key identifiers.
  request.extensions.emplace_back(NID_subject_key_identifier, "hash");
  request.extensions.emplace_back(NID_authority_key_identifier, "keyid:always");
  for (const auto& [id, value] : request.extensions) {
    const std::unique_ptr<X509_EXTENSION, Deleter<X509_EXTENSION_free>> extension(
        X509V3_EXT_nconf_nid(nullptr, &context, id, value.c_str()));
    if (!extension || X509_add_ext(certificate, extension.get(), -1) != 1) return false;
  }
  return true;
}

/// Creates a key and its certificate, which is self-signed if `issuer` is null.
Result<Identity> make_identity(const CertificateRequest& request, X509* issuer,
                               EVP_PKEY* issuer_key, WallTime now) {
  const PrivateKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const Certificate certificate(X509_new());
  const Buffer certificate_text(BIO_new(BIO_s_mem()));
  const Buffer key_text(BIO_new(BIO_s_mem()));
  if (issuer == nullptr) {
    issuer = certificate.get();
    issuer_key = key.get();
  }
  const bool is_made =
      key && certificate && certificate_text && key_text &&
      describe(certificate.get(), request, now) &&
      X509_set_issuer_name(certificate.get(), X509_get_subject_name(issuer)) == 1 &&
      X509_set_pubkey(certificate.get(), key.get()) == 1 &&
      add_extensions(certificate.get(), issuer, request) &&
      X509_sign(certificate.get(), issuer_key, EVP_sha256()) > 0 &&
      PEM_write_bio_X509(certificate_text.get(), certificate.get()) == 1 &&
      PEM_write_bio_PrivateKey(key_text.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) ==
          1;
  if (!is_made) return fail(Code::internal, "cannot create the certificate " + request.name);
  return Identity{.certificate = contents_of(certificate_text), .key = contents_of(key_text)};
}

std::string name_text(const X509_NAME* name) {
  std::array<char, 1024> text{};
  X509_NAME_oneline(name, text.data(), static_cast<int>(text.size()));
  return text.data();
}

}  // namespace

Result<Identity> make_ca(const std::string& name, WallTime now) {
  const CertificateRequest request{
      .name = name,
      .years = 30,
      .extensions = {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                     {NID_key_usage, "critical,keyCertSign,cRLSign"}}};
  return make_identity(request, nullptr, nullptr, now);
}

Result<Identity> issue_certificate(const Identity& ca, const std::string& name,
                                   const std::vector<std::string>& hosts, WallTime now) {
  const Certificate issuer(
      PEM_read_bio_X509(buffer_of(ca.certificate).get(), nullptr, nullptr, nullptr));
  const PrivateKey key(PEM_read_bio_PrivateKey(buffer_of(ca.key).get(), nullptr, nullptr, nullptr));
  const bool is_intact = issuer && key && X509_check_private_key(issuer.get(), key.get()) == 1 &&
                         X509_verify(issuer.get(), key.get()) == 1;
  if (!is_intact) return fail(Code::corrupted, "the CA's certificate or key is missing or damaged");
  std::string names = "DNS:localhost,IP:127.0.0.1";
  for (const std::string& host : hosts) {
    const bool is_ip =
        host.contains(':') || host.find_first_not_of("0123456789.") == std::string::npos;
    names += fmt::format(",{}:{}", is_ip ? "IP" : "DNS", host);
  }
  const CertificateRequest request{.name = name,
                                   .years = 10,
                                   .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                                                  {NID_key_usage, "critical,digitalSignature"},
                                                  {NID_ext_key_usage, "serverAuth,clientAuth"},
                                                  {NID_subject_alt_name, names}}};
  return make_identity(request, issuer.get(), key.get(), now);
}

std::vector<CertificateInfo> parse_certificates(const std::string& pem) {
  std::vector<CertificateInfo> found;
  const Buffer text = buffer_of(pem);
  while (const Certificate each{PEM_read_bio_X509_AUX(text.get(), nullptr, nullptr, nullptr)}) {
    std::tm end{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(each.get()), &end) != 1) break;
    found.push_back({.subject = name_text(X509_get_subject_name(each.get())),
                     .issuer = name_text(X509_get_issuer_name(each.get())),
                     .expires = wall_time(std::chrono::seconds(::timegm(&end)), {})});
  }
  ERR_clear_error();  // OpenSSL reports the end of the text as an error
  return found;
}

WallTime expiry_of_chain(const std::vector<CertificateInfo>& chain) {
  GODWIT_ASSERT(!chain.empty());
  return std::ranges::min(chain, {}, &CertificateInfo::expires).expires;
}

WallTime expiry_of_cas(const std::vector<CertificateInfo>& cas,
                       const std::vector<CertificateInfo>& presented) {
  GODWIT_ASSERT(!cas.empty());
  WallTime expiry = std::ranges::max(cas, {}, &CertificateInfo::expires).expires;
  for (const CertificateInfo& certificate : presented) {
    // A renewed CA may be listed next to its former certificate.
    std::vector<WallTime> issuers;
    for (const CertificateInfo& ca : cas) {
      if (ca.subject == certificate.issuer) issuers.push_back(ca.expires);
    }
    if (!issuers.empty()) expiry = std::min(expiry, std::ranges::max(issuers));
  }
  return expiry;
}

}  // namespace godwit::http
