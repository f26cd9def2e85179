#pragma once

#include <string>

#include "store/azure/azure_credentials.h"
#include "store/spec.h"
#include "store/store.h"

namespace godwit::azure {

/// A container and its connection settings.
struct Config {
  std::string account;
  http::Endpoint endpoint;
  std::string container_path;  ///< "/CONTAINER", after the endpoint's own path
  std::string prefix;
  http::TlsOptions tls;
};

[[nodiscard]] const std::vector<OptionInfo>& option_table();
/// Builds the configuration from `spec` and the environment. Errors: invalid_argument.
[[nodiscard]] Result<Config> read_config(World& world, const StoreSpec& spec);

/// One request to the Blob service.
struct Call {
  const char* method = "GET";
  std::string blob;  ///< the name including the store's prefix; empty for a container request
  std::map<std::string, std::string> query;  ///< lower-case names, and values before encoding
  http::Headers headers;                     ///< lower-case names
  Upload upload;
  /// Only downloads and listings use the first pool. Any other request may be part of a write whose
  /// body comes from an open download.
  http::Lane lane = http::Lane::second;
};

/// Returns the text that Shared Key authorization signs.
/// Source: learn.microsoft.com, "Authorize with Shared Key".
[[nodiscard]] std::string string_to_sign(const Config& config, const Call& call,
                                         const http::Request& request);

/// Sends authorized requests for one container. Use only on the event loop thread.
class Client {
 public:
  Client(World& world, http::Transport& transport, Config config, const StoreSpec& spec)
      : transport_(transport),
        config_(std::move(config)),
        credentials_(world, transport, spec.secrets) {}

  [[nodiscard]] const Config& config() const { return config_; }
  /// Returns the blob name of `key`. Errors: invalid_argument; cancelled and timed_out.
  [[nodiscard]] Result<std::string> blob_of(const Context& context, const std::string& key) const;

  /// Sends a request once. A response with a status of 300 or above becomes an error.
  [[nodiscard]] Task<http::Response> send(const Context& context, const Call& call);
  /// Like `send`, but returns the response's XML body.
  [[nodiscard]] Task<std::string> send_for_xml(const Context& context, const Call& call);

  /// Returns Azure's own ETag of `blob`, for If-Match. Errors: not_found; precondition_failed
  /// unless the object's ETag is `etag`.
  [[nodiscard]] Task<std::string> native_etag(const Context& context, std::string blob,
                                              std::string etag);
  /// Adds the header for the condition in `options` to the write `call`.
  /// Errors: precondition_failed if a HEAD shows that the condition does not hold.
  [[nodiscard]] Task<void> add_condition(const Context& context, const PutOptions& options,
                                         Call& call);
  /// Resolves a write that began at `since` and has failed with `error`, under the same rules as
  /// `s3::resolve_in_doubt_write`. `etag` is the ETag of the data sent.
  [[nodiscard]] Task<PutResult> resolve(const Context& context, std::string blob, std::string etag,
                                        MonoTime since, Error error);

 private:
  [[nodiscard]] Result<http::Request> make_request(const Call& call, const Credential& credential,
                                                   WallTime now) const;

  http::Transport& transport_;
  const Config config_;
  CredentialSource credentials_;
};

}  // namespace godwit::azure
