#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "coordination/owner_directory.h"
#include "http/calls.h"
#include "http/client.h"
#include "http/envelope.h"

/// A tunnel is an HTTP request to the port for other nodes that carries an http::Envelope to a
/// shard's owner. Its method, its body and its response are those of the inner request.
namespace godwit::peers {

/// The servers of a shard, and three of a node: `permits` extends the permits that the node has
/// issued, `ping` reports its clock, and `node` serves the calls about the whole process.
enum class Door : std::uint8_t { s3, api, shards, peers, permits, ping, node };

inline constexpr std::string_view kTunnelPath = "/.tunnel";
/// The status with which a node reports that a tunnel has had no effect, because the node does
/// not serve the shard or has no valid permit.
inline constexpr unsigned kNotTheOwner = 421;
/// The status with which a node reports that a write has lost its shard or its permit midway.
inline constexpr unsigned kWriteInterrupted = 424;
/// How long a request waits for its shard to have an owner.
inline constexpr Duration kOwnerPatience = std::chrono::seconds(10);

/// The request inside a tunnel.
struct Tunnelled {
  Door door = Door::s3;
  std::uint32_t shard = 0;
  http::RequestHead head;
  std::optional<Bytes> body_size = {};
  /// The only tenure in which the request may run. Its sender gives up when that tenure ends.
  std::uint64_t claim = 0;
  http::PermitTerms permit = {};

  [[nodiscard]] bool has_body() const {
    return body_size > 0U || head.headers.find("Transfer-Encoding");
  }
  [[nodiscard]] bool is_read() const {
    return head.method == "GET" || head.method == "HEAD" || door == Door::shards;
  }
  [[nodiscard]] http::Envelope envelope() const;
  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static std::optional<Tunnelled> decode(std::string_view text);
};

/// Where the shards of this region are. Thread-safe once `loopback` is set.
class Addresses {
 public:
  Addresses(std::string own_region, std::string own_node, std::string trusted_cas)
      : region(std::move(own_region)), node(std::move(own_node)), ca_file(std::move(trusted_cas)) {}

  /// Returns the credentials for other nodes, without an endpoint.
  [[nodiscard]] http::Node credentials() const;
  void set_credentials(http::Node credentials);
  /// Returns the owner of a shard in this region. Its name is empty if there is none.
  [[nodiscard]] OwnerDirectory::Owner owner_of(std::uint32_t shard) const;

  OwnerDirectory owners;
  std::string region;  ///< empty if this node has all shards
  std::string node;
  std::string url;  ///< of this node's port for other nodes; use only on the main event loop
  std::string ca_file;
  http::Node loopback;  ///< a private port of this process, for tunnels to its own shards

 private:
  mutable std::mutex mutex_;
  http::Node credentials_;
};

/// Opens tunnels. Use on one event loop, and await `close` before destruction.
class TunnelClient final : public http::Transport {
 public:
  /// `addresses` must outlive this object.
  TunnelClient(World& world, const Addresses& addresses);
  /// Sends through `network`, which must outlive this object, instead of through sockets.
  TunnelClient(World& world, const Addresses& addresses, http::Transport& network)
      : world_(world), addresses_(addresses), transport_(world, network, addresses.owners) {}

  /// Sends `request` to the owner of its shard. `body` may be null. Until `patience` ends, repeats
  /// a request that has had no effect, if its body can rewind. A request that can write gets a
  /// permit, and neither this call nor the response's body fails before that permit has expired.
  /// That permit ends no later than the permit of `context`, if any.
  /// Errors: those of `http::Transport`; permission_denied for a wrong token.
  [[nodiscard]] Task<http::Response> open(const Context& context, Tunnelled request, Body* body,
                                          Duration patience);
  /// Sends `request` once, to `node`.
  [[nodiscard]] Task<http::Response> open_at(const Context& context, const http::Node& node,
                                             const Tunnelled& request, Body* body);
  /// Sends the body of `exchange` with `request`, relays the response, and returns its status.
  /// Errors: those of `open` and of the exchange; invalid_argument if the client's body fails.
  [[nodiscard]] Task<unsigned> relay(http::Exchange& exchange, const Tunnelled& request);

  /// Asks the proxy at `url` (see PermitTerms) for `extension`.
  /// Errors: those of `open_at`; unavailable if the proxy refuses.
  [[nodiscard]] Task<void> ask_proxy(std::string url, http::PermitExtension extension);
  /// See `http::PermitIssuer::extend`. Errors: those of extending the permit of the caller of
  /// `open`.
  [[nodiscard]] Task<bool> extend(http::PermitExtension extension);

  /// Shows the node `name` that its port works, and learns its clock, so that small writes need no
  /// extension. Errors: those of `open_at`; unavailable if the node refuses.
  [[nodiscard]] Task<void> ping(Context context, std::string name, http::Endpoint endpoint);
  void count_ping() { ++pings_received_; }
  [[nodiscard]] std::uint64_t pings_received() const { return pings_received_; }

  /// Calls `Door::shards` of the shard whose index is the request's port.
  [[nodiscard]] Task<http::Response> send(const Context& context, http::Request& request) override;
  [[nodiscard]] Task<void> close() override;

 private:
  struct PermittedCall;

  [[nodiscard]] Task<http::Response> open_permitted(const Context& context,
                                                    const std::string& owner,
                                                    const http::Node& node, Tunnelled& request,
                                                    Body* body);

  World& world_;
  const Addresses& addresses_;
  std::unique_ptr<http::Client> client_;  ///< null with another network
  OwnerTransport transport_;
  http::PermitIssuer permits_{world_};
  std::map<std::uint64_t, Context> callers_;  ///< by the ID of their permit
  std::uint64_t pings_received_ = 0;
};

}  // namespace godwit::peers
