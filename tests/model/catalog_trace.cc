// Usage: catalog.py --trace RUNS SEED | catalog_trace
// Replays the model's calls, one per JSON line, on the C++ catalog and compares the final state of
// each node. Exits with status 1 at the first difference.
#include <iostream>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "catalog/tables.h"
#include "support/sim/sim_engine.h"

namespace godwit::catalog {
namespace {

using Json = nlohmann::json;

template <class T>
T must(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message());
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

/// Maps a node name to a replica ID: "n3" becomes 4.
ReplicaId id_of(const std::string& name) { return std::stoull(name.substr(1)) + 1; }

Dot dot_of(const std::string& text) {
  const std::size_t colon = text.find(':');
  return {.replica = id_of(text.substr(0, colon)), .counter = std::stoull(text.substr(colon + 1))};
}

VersionVector clock_of(const Json& numbers) {
  VersionVector clock;
  for (const auto& [name, counter] : numbers.items()) {
    if (counter > 0) clock.raise({.replica = id_of(name), .counter = counter});
  }
  return clock;
}

/// Returns the time of a model value, which is [time, body, epoch].
HybridTime time_of(const Json& value) { return {value.at(0).get<std::uint64_t>()}; }

std::vector<Version> versions_of(const Json& values) {
  std::vector<Version> versions;
  for (const auto& [dot, value] : values.items()) {
    versions.push_back({dot_of(dot), time_of(value), value.at(2).get<std::uint32_t>()});
  }
  std::ranges::sort(versions);
  return versions;
}

/// Returns the record in a call's arguments: key, versions, context and optionally hidden writes.
Record record_of(const Json& arguments) {
  Record record{.versions = versions_of(arguments[1]), .context = clock_of(arguments[2])};
  if (arguments.size() > 3) record.hidden = versions_of(arguments[3]);
  return record;
}

/// A node of the model: a catalog on a simulated disk that loses unsynced data in a crash.
class Node {
 public:
  explicit Node(const std::string& name) : id_(id_of(name)) { open(); }

  void call(const std::string& what, const Json& arguments, std::map<std::string, Node>& nodes) {
    if (what == "crash") return crash();
    if (what == "sync") return sync();
    if (what == "pull") return pull(nodes.at(arguments[0]), arguments[1]);
    RowBatch changes(*database_);
    if (what == "forget") {
      tables_->forget(id_of(arguments[0]));
    } else if (what == "collect") {
      std::vector<ReplicaId> peers;
      for (const std::string name : arguments[0]) peers.push_back(id_of(name));
      // The model has no delayed messages, so every tombstone that the peers have read is settled.
      (void)must(tables_->collect(changes, peers, kEndOfFeed));
    } else {
      change(changes, what, arguments);
    }
    write(changes);
    if (what == "begin") sync();
  }

  [[nodiscard]] Json stored() const {
    Json all = Json::object();
    const auto rows =
        must(database_->scan({.first = record_key(""), .end = "s", .max_rows = 1000}));
    for (const kv::Row& row : rows) {
      const Entry entry = must(decode_entry(row.value));
      for (const Version& each : entry.record.versions) {
        const std::string dot =
            "n" + std::to_string(each.dot.replica - 1) + ":" + std::to_string(each.dot.counter);
        all[row.key.substr(1)][dot] = Json::array({each.time.value, "body", each.epoch});
      }
    }
    return all;
  }

 private:
  void open() {
    database_ = must(engine_->open("catalog", {}));
    tables_ = must(CatalogTables::load(*database_, id_));
  }
  void crash() {
    engine_->crash(Crash::power);
    engine_->restart();
    open();
  }
  void write(RowBatch& changes) {
    tables_->save(changes);
    must(database_->write(changes.take_batch(), kv::Durability::later));
  }
  void sync() { must(database_->write({}, kv::Durability::now)); }

  void change(RowBatch& changes, const std::string& what, const Json& arguments) {
    const std::string key = arguments[0];
    if (what == "begin") {
      const Json& value = arguments[1];
      const bool has_context = arguments.size() > 2 && !arguments[2].is_null();
      const auto time = value.is_null() ? std::nullopt : std::optional(time_of(value));
      const auto context = has_context ? std::optional(clock_of(arguments[2])) : std::nullopt;
      (void)must(tables_->begin(changes, key, time, context, arguments[3].get<std::uint32_t>()));
    } else if (what == "finish") {
      const bool is_applied = arguments.size() < 2 || arguments[1].get<bool>();
      must(tables_->finish(
          changes, key, is_applied ? std::optional<StoredObject>(StoredObject()) : std::nullopt));
    } else if (what == "take") {
      must(tables_->take(changes, key, record_of(arguments)));
    } else if (what == "keep") {
      must(tables_->keep(changes, key, record_of(arguments)));
    } else {
      throw std::runtime_error("an unknown call: " + what);
    }
  }

  /// Applies one page of the peer's changes, up to the first key with a local write in flight.
  void pull(Node& peer, std::size_t most) {
    peer.sync();
    const auto before = tables_->self().read_from.find(peer.id_);
    FeedPosition at = before == tables_->self().read_from.end() ? 0 : before->second;
    const FeedPage page = must(peer.tables_->page(at, most));
    RowBatch changes(*database_);
    bool is_whole = true;
    for (const FeedEntry& offer : page.offers) {
      is_whole = !tables_->intents().contains(offer.key);
      if (!is_whole) break;
      Record pending = offer.record;
      pending.context = seen(offer.record, page.clock);
      must(tables_->take(changes, offer.key, pending));
      at = offer.position;
    }
    const bool is_end = is_whole && page.is_last;
    tables_->advance(peer.id_, is_end ? page.end : at, is_end ? &page.clock : nullptr);
    write(changes);
    sync();
    must(peer.tables_->set_read_by(id_, is_end ? page.end : at));
    RowBatch noted(*peer.database_);
    peer.write(noted);
  }

  ReplicaId id_;
  std::unique_ptr<kv::SimEngine> engine_ =
      // a crash loses all unsynced data
      std::make_unique<kv::SimEngine>([] { return std::uint64_t{0}; });
  std::unique_ptr<kv::Database> database_;
  std::optional<CatalogTables> tables_;
};

int replay(std::istream& lines) {
  std::map<std::string, Node> nodes;
  int histories = 0;
  for (std::string line; std::getline(lines, line);) {
    const Json step = Json::parse(line);
    if (!step.contains("end")) {
      const std::string name = step.at("node");
      nodes.try_emplace(name, name)
          .first->second.call(step.at("call"), step.at("arguments"), nodes);
      continue;
    }
    ++histories;
    for (const auto& [name, held] : step.at("end").items()) {
      const Json stored = nodes.at(name).stored();
      if (stored == held) continue;
      std::cerr << "history " << histories << ": " << name << " holds " << stored
                << ", and the model " << held << "\n";
      return 1;
    }
    nodes.clear();
  }
  std::cout << histories << " histories end as in the model\n";
  return histories > 0 ? 0 : 1;
}

}  // namespace
}  // namespace godwit::catalog

int main() {
  try {
    return godwit::catalog::replay(std::cin);
  } catch (const std::exception& error) {
    std::cerr << error.what() << "\n";
    return 1;
  }
}
