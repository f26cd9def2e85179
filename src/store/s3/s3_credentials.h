#pragma once

#include <memory>
#include <optional>
#include <string>

#include "http/sigv4.h"
#include "store/s3/s3_config.h"
#include "store/s3/s3_metadata_service.h"
#include "world/context.h"

namespace godwit::s3 {

/// Where keys come from, in the order of the AWS SDKs: the spec, the environment (but for a
/// profile that the URL names), the profile in the shared credentials and config files, the
/// container's and the instance's metadata service.
/// Keys that expire are fetched again five minutes before; files are read again each minute, since
/// keys may be rotated: those of a profile, and the file that the secret NAME_file of the spec
/// names for the secret NAME. When the service refuses keys, they are looked for again at once.
/// Keys are never printed. Source: docs.aws.amazon.com,
/// "AWS SDKs and Tools standardized credential providers". Concurrency: engine executor; calls at
/// once that find no valid keys share one fetch. It ends when it has an answer or nobody waits for
/// it any more, and whoever leaves last joins it: so none is under way when no call is.
class CredentialsProvider {
 public:
  CredentialsProvider(World& world, http::Transport& transport, const Config& config,
                      const StoreSpec& spec);
  CredentialsProvider(CredentialsProvider&&) = delete;
  ~CredentialsProvider();

  /// Failure: permission_denied when no place has keys, naming the places; invalid_argument for a
  /// file or setting that cannot be followed; what the metadata service failed with, but not while
  /// the keys from before are valid; cancelled and timed_out for this caller alone.
  [[nodiscard]] Task<http::Credentials> get(const Context& context);
  /// Nothing to wait for: keys are here and valid.
  [[nodiscard]] const http::Credentials* ready() const;
  /// The service has refused these. Looks for them again, at most once a second; true when there
  /// are others now. Nothing is lost where there are none: who looks in vain keeps what he has.
  [[nodiscard]] asio::awaitable<bool> renew(const Context& context,
                                            const http::Credentials& refused);

 private:
  struct Fetch;
  [[nodiscard]] Task<http::Credentials> look(const Context& context);
  asio::awaitable<void> run(Fetch& fetch);
  [[nodiscard]] Task<void> wait(const Context& context, Fetch& fetch);
  asio::awaitable<void> leave(Fetch& fetch);
  [[nodiscard]] Task<TemporaryKeys> find(const Context& context);
  [[nodiscard]] TemporaryKeys from_spec() const;
  [[nodiscard]] Result<std::optional<http::Credentials>> from_environment() const;
  [[nodiscard]] Task<std::optional<http::Credentials>> from_profile();
  void take(const TemporaryKeys& found);
  [[nodiscard]] bool valid() const;

  World& world_;
  http::Transport& transport_;
  Signing signing_;
  std::string profile_;
  ProfileFrom profile_from_;
  http::Credentials given_;
  http::Credentials files_;  ///< of those: paths, or empty
  std::optional<http::Credentials> current_;
  WallTime refresh_at_ = WallTime::max();
  WallTime expires_ = WallTime::max();
  MonoTime renew_at_{};
  std::shared_ptr<Fetch> fetch_;  // the one under way
};

}  // namespace godwit::s3
