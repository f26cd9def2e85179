#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/cluster.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/hostile.h"
#include "sim/swarm/lineage.h"
#include "sim/swarm/story.h"

namespace godwit::swarm {

/// Returns the nodes that serve clients.
[[nodiscard]] std::vector<sim::Cluster::Node*> running_nodes(sim::Cluster& cluster);

/// Returns the failovers of `group` that may have lost acknowledged writes in the mode `mode`.
[[nodiscard]] Failovers lossy_failovers(sim::Cluster& cluster, Mode mode,
                                        const std::string& group = sim::Cluster::kGroup);

/// Sends requests to the nodes of a cluster, and records each request with its response.
///
/// Requests go through the node's real S3 gateway. Access keys and `godwit restore` have no S3
/// request, so the client calls the functions behind those commands.
class Client {
 public:
  /// Begins the content of a body that no put has written.
  static constexpr const char* kUnknownContent = "the unknown ETag ";
  /// The size of a body with two block checksums.
  static constexpr Bytes kTwoBlocks = 330 * kKiB;

  /// All arguments must outlive this object.
  Client(World& world, sim::Cluster& cluster, Story& story)
      : world_(world), cluster_(cluster), story_(story) {}

  /// Sends one request. A content that ends with `kInParts` is sent as a multipart upload. The
  /// response is `silent`, and nothing is recorded, if the node is down.
  [[nodiscard]] asio::awaitable<Response> send(sim::Cluster::Node& node, Request request);
  /// Makes two of three later puts and copies use SSE-S3.
  void use_encryption() { encrypts_ = true; }
  /// Gives the objects outside `kExisting` hostile keys, tags and metadata, which vary with `seed`.
  /// A read that returns other values shows a content or a tag that no request has written.
  void use_hostile_values(std::uint64_t seed) { hostile_seed_ = seed; }
  /// Makes half of the later gets ask for a range.
  void use_ranges(std::uint64_t seed) { ranges_.emplace(seed, "ranges"); }
  /// Records a successful write that another program has just made in a store.
  void record_external(Request request);
  /// Marks all later operations as final.
  void begin_final_reads() { is_final_ = true; }
  [[nodiscard]] const History& history() const { return history_; }
  /// Returns the content of the put that has this unquoted ETag.
  [[nodiscard]] std::string content_of(const std::string& etag) const;

 private:
  using Node = sim::Cluster::Node;

  [[nodiscard]] asio::awaitable<Response> send_to_gateway(Node& node, Operation& operation);
  [[nodiscard]] asio::awaitable<test::S3Response> upload_part(Node& node, test::S3Request& put);
  [[nodiscard]] asio::awaitable<Response> get_range(Node& node, const Request& request);
  [[nodiscard]] asio::awaitable<Response> restore(Node& node, const Request& request);
  [[nodiscard]] bool is_hostile(const Request& request) const;
  [[nodiscard]] std::string key_of(const Request& request) const;
  [[nodiscard]] TextPairs tags_of(const Request& request) const;
  [[nodiscard]] TextPairs metadata_of(const Request& request, const std::string& content) const;
  [[nodiscard]] test::S3Request encode(const Request& request) const;
  void remember_content(const std::string& content);
  [[nodiscard]] std::string decode_content(const Request& request, const test::S3Response& received,
                                           std::optional<ByteRange> range) const;
  [[nodiscard]] std::string decode_tag(const Request& request,
                                       const test::S3Response& received) const;
  [[nodiscard]] Response decode(const Request& request, const test::S3Response& received,
                                std::optional<ByteRange> range = {}) const;
  [[nodiscard]] std::vector<ShownVersion> decode_listing(const Request& request,
                                                         const std::string& xml) const;
  [[nodiscard]] Duration now() const { return world_.mono_now().time_since_epoch(); }

  World& world_;
  sim::Cluster& cluster_;
  Story& story_;
  std::map<std::string, std::string> contents_;  ///< of all puts, by unquoted ETag
  History history_;
  std::optional<std::uint64_t> hostile_seed_;
  std::optional<Dice> ranges_;
  bool is_final_ = false;
  bool encrypts_ = false;
  std::size_t writes_ = 0;
};

}  // namespace godwit::swarm
