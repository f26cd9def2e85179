#pragma once

#include <list>
#include <optional>
#include <string>
#include <vector>

#include "sim/swarm/backup_tool.h"
#include "sim/swarm/client.h"
#include "sim/swarm/dice.h"
#include "sim/swarm/plan.h"

namespace godwit::swarm {

/// Decides what the clients of a run send.
///
/// The clients share a few subjects: keys, buckets and access keys. A subject receives a limited
/// number of writes, and is then replaced by a fresh one. Some subjects get concurrent writes.
/// After a failed write, the clients often return to the subject and to the same version, but soon
/// leave the subject alone, because a later overwrite would hide the damage.
class Workload {
 public:
  /// Begins the keys of `transfer_slowly`.
  static constexpr const char* kLargePrefix = "large";

  /// All arguments must outlive this object.
  Workload(World& world, const Plan& plan, sim::Cluster& cluster, Client& client);

  /// Creates the lasting buckets.
  [[nodiscard]] asio::awaitable<void> set_up();
  /// Runs the clients of all nodes from `Plan::kStart` to `Plan::end`, and waits for their
  /// requests.
  [[nodiscard]] asio::awaitable<void> run();
  /// Runs the clients again from four seconds before a fault at `time` until six seconds after it.
  [[nodiscard]] asio::awaitable<void> run_around(Duration time);
  /// Runs the clients again, from now on for `duration`.
  [[nodiscard]] asio::awaitable<void> run_for(Duration duration);
  /// Puts a large object at `time`, and reads the object back slowly if the put succeeds.
  [[nodiscard]] asio::awaitable<void> transfer_slowly(Duration time);
  /// Deletes the lifecycle rules, so that the stores stop changing.
  [[nodiscard]] asio::awaitable<void> stop_expiry();
  /// Reads every subject and every known version. Each running node serves some of the reads.
  [[nodiscard]] asio::awaitable<void> read_everything();
  /// Writes a new key through each running node.
  [[nodiscard]] asio::awaitable<void> write_everywhere();

  /// The kinds of subject, as bits.
  enum Kind : std::uint8_t {
    kKey = 1,          ///< in the bucket "docs"
    kLockableKey = 2,  ///< in the bucket "vault", which has object lock
    kSettings = 4,     ///< of the bucket "docs"
    kBucket = 8,       ///< a bucket that is created and deleted, with one key
    kAccessKey = 16,
  };

 private:
  using Node = sim::Cluster::Node;

  /// What the clients know about a subject.
  struct Subject {
    Kind kind = kKey;
    std::string bucket = {};
    std::string key = {};
    std::size_t writes_left = 0;
    bool allows_races = false;  ///< otherwise, a write waits for the response to the previous write
    std::size_t writes_in_flight = 0;
    bool has_been_empty = false;
    std::optional<Verb> failed_verb = {};     ///< of the latest failed write
    bool seems_to_exist = false;              ///< only for a kBucket
    std::vector<ShownVersion> versions = {};  ///< oldest first, including deleted versions
    std::vector<std::string> deleted = {};    ///< IDs
    std::string focus = {};    ///< the ID of the version that a failed request has named
    std::string content = {};  ///< last seen or written
    std::string secret = {};   ///< the last secret or hidden key that was sent
  };
  /// A place for a subject of some kind.
  struct Slot {
    Kind kind = kKey;
    std::optional<Ingredient> needs = {};
    std::string prefix = {};
    Subject* subject = nullptr;
  };

  [[nodiscard]] asio::awaitable<void> run_clients(Duration start, Duration end,
                                                  std::vector<Duration> faults);
  [[nodiscard]] asio::awaitable<void> run_client(Node& node, std::uint64_t number, Duration start,
                                                 Duration end);
  [[nodiscard]] asio::awaitable<void> write_at_fault(Duration start, std::size_t slot);
  [[nodiscard]] asio::awaitable<void> act(Node& node, Slot& slot, Verb last_verb, Dice dice,
                                          std::string name);
  [[nodiscard]] Slot& choose_slot(Dice& dice);
  void renew(Slot& slot, Dice& dice);
  [[nodiscard]] std::optional<Verb> choose_verb(const Subject& subject, Verb last_verb,
                                                Dice& dice) const;
  [[nodiscard]] std::optional<Request> make_request(Subject& subject, Verb verb, Dice& dice,
                                                    const std::string& name) const;
  [[nodiscard]] static const ShownVersion* choose_version(const Subject& subject, Verb verb,
                                                          Dice& dice);
  [[nodiscard]] static std::string with_hostile_size(Subject& subject, const std::string& content,
                                                     Dice& dice);
  static void learn(Subject& subject, const Request& request, const Response& response, Dice& dice);
  [[nodiscard]] asio::awaitable<void> read_subject(const Subject& subject, Node& node);

  World& world_;
  const Plan& plan_;
  sim::Cluster& cluster_;
  Client& client_;
  BackupTool backups_{world_, plan_.seed, cluster_, client_};
  std::vector<Slot> slots_;
  std::list<Subject> subjects_;
  std::uint64_t clients_ = 0;  ///< that have started
};

}  // namespace godwit::swarm
