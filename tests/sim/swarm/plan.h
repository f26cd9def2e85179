#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/duration.h"
#include "base/result.h"
#include "godwit/types.h"
#include "store/shard.h"

/// Swarm testing: each seed runs a random subset of the features under a random subset of the
/// faults. See README.md. Source: Groce et al.: "Swarm Testing", ISSTA 2012.
namespace godwit::swarm {

/// A feature or a fault, which a run either has or lacks.
enum class Ingredient : std::uint8_t {
  // Features that clients and operators use.
  versions,    ///< a versioned bucket, with reads and deletes by version ID
  suspension,  ///< versioning is suspended and enabled
  locks,       ///< a bucket with object lock, retentions and legal holds
  tags,
  lifecycle,  ///< a rule expires the keys below a prefix
  multipart,
  conditions,  ///< If-Match and If-None-Match
  listings,    ///< versions are listed during the faults, and not only at the end
  buckets,     ///< buckets are created and deleted
  policies,
  access_keys,
  restore,  ///< an older version is written again, by CopyObject or `godwit restore`
  keep_versions,
  scrub,  ///< every store reads all its objects every few seconds
  joining,
  leaving,
  witness,         ///< a witness takes the place of etcd, also in the faults that name etcd
  siblings,        ///< the node "a" or "b" also serves "c", and perhaps the joining store
  vault,           ///< with `siblings`: "c" is a read replica
  degrade,         ///< writes go on without lost targets
  failback,        ///< the role returns to the first primary after a second in sync
  stale_reads,     ///< the group has `max_staleness`
  read_cache,      ///< each node has a read cache that holds a few objects
  tiering,         ///< hosted stores move each body to a cold class after a few seconds
  shards,          ///< the group is one of two shards, and its stores hold objects of the other
  encryption,      ///< two of three puts and copies use SSE-S3
  events,          ///< a webhook receives the events of the bucket "docs"
  locations,       ///< the group is a location, and a second group holds the names of the buckets
  hostile_values,  ///< keys, tags, metadata and sizes are at the limits of the endpoint
  prefilled,       ///< the first primary's store has objects before the group exists
  direct_writer,   ///< another program keeps writing to that store
  backups,         ///< a `BackupTool` runs, and its packs are slow to reach the targets
  direct_reader,   ///< another program keeps reading the plain objects; see `DirectReader`
  lost_disks,      ///< short jobs take the place of the nodes (lost_disks.h); never drawn by chance
  second_writer,   ///< two programs take the place of the nodes (second_writer.h); likewise
  // Faults that last for an episode.
  switchover,
  stop,
  kill,
  power_loss,
  blackout,  ///< all nodes lose power together
  takeover,  ///< the catalogs are shared, and another machine replaces a lost node within seconds
  freeze,
  cut_off,  ///< a node reaches neither the other nodes nor etcd
  cut_from_nodes,
  cut_from_etcd,
  etcd_away,
  etcd_emptied,
  forced_failover,    ///< the primary is cut off, and an operator replaces the primary
  catch_up_failover,  ///< the operator replaces a primary that is lost while its targets catch up
  store_away,
  store_stalls,
  catalog_errors,  ///< commits of a node's catalogs fail with I/O errors
  catalog_full,
  // Faults that follow the episodes, and never heal. A plan has at most one of them.
  primary_lost,
  target_lost,
  target_hangs,  ///< its writes hang, while its reads work
  stale_site,    ///< the primary is lost after all targets have been down for long
  // Faults that make a store forget data (amnesia.h). A plan has at most one, and none by chance.
  folder_deleted,    ///< a tool deletes `.godwit/`
  store_restored,    ///< the store goes back to a snapshot
  machine_restored,  ///< so do the `data_dir` and the catalogs of its node
  while_running,     ///< with one of the first two: the store's node is not stopped first
  // Conditions that last for the whole run.
  mid_request,         ///< a fault begins just after the victim's store has changed
  repeated_failovers,  ///< the successor is replaced too, before the former primary returns
  lost_messages,
  late_writes,
  clock_skew,
  slow_witness,    ///< each request takes up to two seconds
  slow_transfers,  ///< a large object takes `kSlowTransfer` to reach a target or a client
  refusals,        ///< one store refuses some objects; see `RefusalRule`
  bit_rot,         ///< bits flip in the objects of one store, and clients read ranges; see `BitRot`
  vendors,         ///< each store has the limits of a hosted service
  directories,     ///< see `Cluster::Options::directories`; never drawn by chance
  distance,        ///< nodes are 100 ms apart
  short_timeouts,  ///< see `Cluster::short_timeouts`
  narrow_links,    ///< the links between the sites have a low rate, and bodies stream
  // The shapes of a group. A plan that requires no ingredient has exactly one of them.
  one_store,
  local_targets,  ///< one process serves two or three stores
  nodes,          ///< a group with a primary has several nodes
  no_primary,     ///< the group is multi-primary or leaderless
  // Faults and conditions whose chances depend on the shape.
  data_dir_lost,      ///< most starts find no catalog, or an outdated one
  crash_in_recovery,  ///< an opening is interrupted, and the process dies soon after the next one
  no_conditions,      ///< the store has no conditional writes
  no_copies,          ///< the store has no server-side copy
  shared_keys,        ///< with `direct_writer`: that program and a client take turns on its keys
  // Runs without faults that judge speed and traffic (strict.h). Never drawn by chance.
  strict,
  large_upload,
  busy_link,
  // Regions of several nodes (owners.h), and the faults that only they have. Never drawn by chance.
  owners,
  port_refuses,  ///< a firewall rejects the calls to a node, whose own calls work
  port_drops,
  broken_tunnels,  ///< see `Fleet::break_tunnels`
};
using Ingredients = std::set<Ingredient>;

[[nodiscard]] std::string_view name_of(Ingredient ingredient);
/// Returns the names, separated by commas.
[[nodiscard]] std::string to_text(const Ingredients& ingredients);
/// Parses the result of `to_text`. Errors: invalid_argument, with the valid names.
[[nodiscard]] Result<Ingredients> parse_ingredients(std::string_view text);

/// The shard of the lasting buckets, with `Ingredient::shards`.
inline constexpr Shard kSimulatedShard{1, 2};

/// Longer than `max_failover_lag`, and than every timeout of a request.
inline constexpr Duration kSlowTransfer = std::chrono::seconds(100);

/// The largest inline body in most runs. Half of the puts have about this size.
inline constexpr Bytes kSmallInlineLimit = 100;

/// One fault. Times count from the start of the run.
struct Episode {
  Ingredient fault = Ingredient::kill;
  Duration start{};
  Duration end{};
};

/// Everything that determines a run.
struct Plan {
  /// The time at which the clients start. The group and its buckets are set up earlier.
  static constexpr Duration kStart = std::chrono::seconds(10);

  std::uint64_t seed = 0;
  /// Changes latencies and other timing, but neither the requests nor the faults.
  std::uint64_t timing = 0;
  Topology topology = Topology::primary_replica;
  Mode mode = Mode::semi_sync;
  std::size_t stores = 3;
  bool has_node_per_store = true;
  Ingredients drawn;
  /// A subset of `drawn`. The run skips the requests and faults of the other drawn ingredients.
  Ingredients enabled;
  std::vector<Episode> episodes;
  Duration end{};        ///< of the episodes and of their clients
  Bytes large_size = 0;  ///< of the objects of `Ingredient::slow_transfers`

  /// Returns the plan of a seed, with all drawn ingredients enabled. The plan also has the
  /// `required` ingredients, and a group that allows them.
  [[nodiscard]] static Plan draw(std::uint64_t seed, const Ingredients& required = {});

  [[nodiscard]] bool has(Ingredient ingredient) const { return enabled.contains(ingredient); }
  [[nodiscard]] bool has_primary() const { return topology == Topology::primary_replica; }
  [[nodiscard]] bool has_one_store() const { return stores == 1; }
  /// Returns true if the run ends with one store less, and the others must serve.
  [[nodiscard]] bool loses_store() const {
    return has(Ingredient::primary_lost) || has(Ingredient::target_lost) ||
           has(Ingredient::target_hangs);
  }
  /// Returns true if a store forgets data after the episodes.
  [[nodiscard]] bool forgets_data() const {
    return has(Ingredient::folder_deleted) || has(Ingredient::store_restored) ||
           has(Ingredient::machine_restored);
  }
  /// Describes the group, for example as "semi_sync, 3 nodes".
  [[nodiscard]] std::string shape() const;
};

}  // namespace godwit::swarm
