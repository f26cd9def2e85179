#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "world/context.h"
#include "world/remote_clock.h"

/// Permits keep a write whose connection has broken from replacing a later write. The proxy, which
/// has the client's connection, promises to report no failure before a deadline on the owner's
/// clock. The owner, which executes the request, starts writes only before that deadline, and asks
/// if it needs more time:
///
///   t=0  The proxy sends k=old with a permit until t=4. The network holds the request.
///   t=1  The connection is reset. The proxy grants no more extensions.
///   t=4  The proxy reports the failure. The client writes k=new, which is acknowledged.
///   t=9  The owner receives k=old and asks for an extension, which the proxy refuses.
///
/// Each request for an extension tells the proxy the owner's clock. A proxy without a recent
/// reading issues a permit that is too short, and so obtains the next reading.
namespace godwit::http {

/// A client whose owner dies waits this long, which should barely exceed the time of a takeover.
inline constexpr Duration kFirstPermitPeriod = std::chrono::seconds(4);
static_assert(less_drift(kFirstPermitPeriod) > kTimeToLock, "every write would need an extension");

/// The permit that accompanies a request.
struct PermitTerms {
  std::uint64_t id = 0;  ///< 0 for a request that cannot write
  /// Applies only once the whole request has arrived, so that the proxy need not wait after a
  /// request that it has not sent completely.
  ClockReading deadline = {};
  std::string proxy_url = {};  ///< empty if the owner knows how to call the proxy
};

/// An owner's request for more time.
struct PermitExtension {
  std::uint64_t id = 0;
  ClockReading now = {};
  Duration period{};  ///< from the arrival of this request, on the proxy's clock

  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static std::optional<PermitExtension> decode(std::string_view text);
};

/// Returns the current reading of the clock that `process` identifies, for a PermitIssuer.
[[nodiscard]] std::string clock_report(World& world, std::uint64_t process);

/// The proxy's side of all permits. Use on one event loop.
class PermitIssuer {
 public:
  /// The permit of one attempt at a request. The issuer must outlive this object.
  class Grant {
   public:
    /// `owner` is the name of the receiving node.
    Grant(PermitIssuer& issuer, const std::string& owner);
    Grant(Grant&&) = delete;
    ~Grant() { issuer_.grants_.erase(id_); }

    [[nodiscard]] PermitTerms terms(std::string proxy_url) const;
    /// Refuses further extensions, and waits until no write can start or `context` ends. `sending`
    /// is not_applied if the owner has refused the request or cannot receive all of it.
    [[nodiscard]] asio::awaitable<void> expire(const Context& context, Outcome sending);

   private:
    friend PermitIssuer;

    PermitIssuer& issuer_;
    RemoteClock& owner_clock_;
    const std::uint64_t id_;
    const MonoTime first_expiry_;
    MonoTime extended_until_{};
  };

  explicit PermitIssuer(World& world) : world_(world) {}

  /// Extends a permit. Returns false if this node no longer awaits the response to its request.
  [[nodiscard]] bool extend(const PermitExtension& extension);
  /// Records a `clock_report` that has just arrived from `owner`. Errors: corrupted.
  [[nodiscard]] Result<void> record_clock(const std::string& owner, std::string_view report);

 private:
  World& world_;
  std::map<std::uint64_t, Grant*> grants_;
  std::map<std::string, RemoteClock> clocks_;  ///< by node
};

/// The owner's side of one permit.
class HeldPermit final : public WritePermit {
 public:
  /// Sends an extension to the proxy, and fails unless the proxy grants it.
  using AskProxy = std::function<Task<void>(PermitExtension)>;

  /// `ask` runs on the thread of `world`. `process` identifies this node's clock.
  HeldPermit(World& world, std::uint64_t process, PermitTerms terms, AskProxy ask)
      : WritePermit(MonoTime::min()),
        world_(world),
        process_(process),
        terms_(std::move(terms)),
        ask_(std::move(ask)) {}

  /// Puts the first deadline into force, and checks that the proxy still waits. Call on the thread
  /// of `world`, once the whole request has arrived. Errors: see `ensure`.
  [[nodiscard]] Task<void> activate();

  [[nodiscard]] bool needs_extension(Duration needed) const override {
    return deadline() < world_.mono_now() + needed;
  }
  [[nodiscard]] Task<void> ensure(Duration needed) override;

 private:
  [[nodiscard]] Task<void> ask_for(Duration period);

  World& world_;
  const std::uint64_t process_;
  const PermitTerms terms_;
  const AskProxy ask_;
};

}  // namespace godwit::http
