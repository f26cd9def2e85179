#include "convert.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <utility>

#include "own_store.h"

namespace godwit::python {
namespace {

double to_seconds(WallTime time) {
  return std::chrono::duration<double>(time.time_since_epoch()).count();
}

/// Consumes the fields of a dict one by one, and rejects any unknown fields that remain.
class Fields {
 public:
  Fields(std::string name, const py::dict& from) : name_(std::move(name)) {
    left_ = py::dict(**from);
  }
  Fields(Fields&&) = delete;

  template <class T>
  void take(const char* field, T& into) {
    const py::object value = pop(field);
    if (!value) return;
    try {
      into = value.cast<T>();
    } catch (const py::cast_error&) {
      wrong(field, value);
    }
  }
  void take_seconds(const char* field, Duration& into) {
    double seconds = std::chrono::duration<double>(into).count();
    take(field, seconds);
    into = to_duration(seconds);
  }
  /// Reads a string field and converts the string with `parse`.
  template <class T>
  void take_word(const char* field, auto& into, Result<T> (*parse)(std::string_view)) {
    std::string word;
    take(field, word);
    if (word.empty()) return;
    auto parsed = parse(word);
    if (!parsed) raise(Error(std::move(parsed).error()).with_context(name_ + field));
    into = *parsed;
  }
  /// Removes and returns a field. Returns a null object if the field is absent.
  [[nodiscard]] py::object pop(const char* field) {
    return left_.contains(field) ? left_.attr("pop")(field) : py::object();
  }
  void end() const {
    for (const auto& [field, value] : left_) {
      const auto text = name_ + py::str(field).cast<std::string>();
      raise(Error(Code::invalid_argument, "unknown field '" + text + "'"));
    }
  }

 private:
  [[noreturn]] void wrong(const char* field, const py::object& value) const {
    const auto type = py::str(py::type::of(value).attr("__name__")).cast<std::string>();
    raise(Error(Code::invalid_argument, name_ + field + " must not be of type " + type));
  }

  std::string name_;
  py::dict left_;
};

Merger merger_of(const py::object& merge) {
  // Python reference counts require the GIL, but C++ copies the merger without holding the GIL.
  const std::shared_ptr<py::object> held(new py::object(merge), [](py::object* object) {
    const py::gil_scoped_acquire gil;
    delete object;
  });
  return [held](const MergeInput& input) -> Result<std::string> {
    const CallsPython calls;
    const py::gil_scoped_acquire gil;
    try {
      const py::object merged = (*held)(py::bytes(input.ours.body), py::bytes(input.theirs.body));
      if (PyBytes_Check(merged.ptr()) != 0) return merged.cast<std::string>();
      return std::unexpected(Error(Code::invalid_argument, "the merger did not return bytes"));
    } catch (const py::error_already_set& thrown) {
      return std::unexpected(Error(Code::invalid_argument, thrown.what()));
    }
  };
}

Result<OnInsufficientAcks> parse_on_insufficient_acks(std::string_view word) {
  if (word == "fail") return OnInsufficientAcks::fail;
  if (word == "degrade") return OnInsufficientAcks::degrade;
  return std::unexpected(
      Error(Code::invalid_argument,
            "'" + std::string(word) + "' is not a valid value for on_insufficient_acks")
          .with_hint("use fail or degrade"));
}

Result<DivergedWrites> parse_diverged_writes(std::string_view word) {
  if (word == "review") return DivergedWrites::review;
  if (word == "replay") return DivergedWrites::replay;
  return std::unexpected(
      Error(Code::invalid_argument,
            "'" + std::string(word) + "' is not a valid value for diverged_writes")
          .with_hint("use review or replay"));
}

/// `prefix` precedes the field names in error messages.
StoreConfig store_config_of(const std::string& prefix, const py::dict& spec) {
  StoreConfig config;
  Fields from(prefix, spec);
  from.take("name", config.name);
  from.take("url", config.url);
  from.take("region", config.region);
  from.take("secrets", config.secrets);
  const py::object store = from.pop("store");
  if (store && !store.is_none()) config.store = make_own_store(store);
  from.take("priority", config.priority);
  from.take("is_read_replica", config.is_read_replica);
  from.take_seconds("sync_timeout", config.sync_timeout);
  from.take("max_retry_attempts", config.max_retry_attempts);
  from.take_seconds("retry_delay", config.retry_delay);
  from.take("workers", config.workers);
  from.take("bandwidth", config.bandwidth);
  from.end();
  return config;
}

}  // namespace

WallTime to_wall_time(double seconds) {
  // Latest supported Unix time in seconds: the year 2255, close to the maximum WallTime.
  constexpr double kLast = 9e9;
  if (!(seconds >= 0)) raise(Error(Code::invalid_argument, "a time must not be before 1970"));
  const std::chrono::duration<double> since(std::min(seconds, kLast));
  // Round, because a double may be up to a microsecond below the time that it represents.
  return WallTime(std::chrono::round<std::chrono::microseconds>(since));
}

py::dict to_dict(const ObjectInfo& info) {
  py::dict dict;
  dict["key"] = info.key;
  dict["size"] = info.size;
  dict["etag"] = info.etag;
  dict["modified"] = to_seconds(info.modified);
  dict["metadata"] = info.metadata.user;
  dict["revision"] = info.etag;
  dict["written"] = dict["modified"];
  return dict;
}

py::dict to_dict(const Head& head) {
  py::dict dict = to_dict(head.info);
  dict["revision"] = head.version.to_text();
  if (head.version.time != HybridTime()) dict["written"] = to_seconds(head.version.time.wall());
  return dict;
}

py::dict to_dict(const Backup& backup) {
  py::dict dict;
  dict["key"] = backup.key;
  dict["size"] = backup.size;
  dict["created"] = to_seconds(backup.created);
  dict["type"] = to_string(backup.type);
  dict["base"] = backup.base;
  dict["series"] = backup.series;
  dict["metadata"] = backup.metadata;
  return dict;
}

py::dict to_dict(const ListEntry& entry) {
  return to_dict(ObjectInfo{
      .key = entry.key, .size = entry.size, .etag = entry.etag, .modified = entry.modified});
}

py::dict to_dict(const Receipt& receipt) {
  constexpr std::array<const char*, 3> kAcks{"acknowledged", "pending", "excluded"};
  py::dict targets;
  for (const TargetAck& ack : receipt.targets) {
    targets[py::str(ack.target)] = kAcks.at(static_cast<std::size_t>(ack.ack));
  }
  py::dict dict;
  dict["version"] = receipt.version.to_text();
  dict["etag"] = receipt.etag;
  dict["superseded"] = receipt.superseded;
  dict["targets"] = std::move(targets);
  return dict;
}

py::dict to_dict(const ReviewPage& page) {
  py::list items;
  for (const ReviewItem& item : page.items) {
    py::dict dict;
    dict["id"] = item.id;
    dict["kind"] = to_string(item.kind);
    dict["key"] = item.key;
    dict["store"] = item.store;
    dict["reason"] = item.reason;
    dict["size"] = item.size;
    dict["region"] = item.region;
    dict["written"] = to_seconds(item.written);
    dict["since"] = to_seconds(item.since);
    dict["tries"] = item.tries;
    dict["operation"] = item.operation;
    dict["is_superseded"] = item.is_superseded;
    items.append(std::move(dict));
  }
  return py::dict(py::arg("items") = items, py::arg("skipped") = page.skipped);
}

py::dict to_dict(const ObjectVersion& version) {
  py::dict dict;
  dict["key"] = version.key;
  dict["id"] = version.id;
  dict["size"] = version.size;
  dict["written"] = to_seconds(version.written);
  dict["replaced"] = version.replaced.transform(to_seconds);
  return dict;
}

py::dict to_dict(const RestoreReport& report) {
  py::list steps;
  for (const RestoreStep& step : report.steps) {
    py::dict dict;
    dict["key"] = step.key;
    dict["version"] = step.version ? py::object(to_dict(*step.version)) : py::none();
    dict["error"] = step.error ? exception_of(*step.error) : py::none();
    steps.append(std::move(dict));
  }
  return py::dict(py::arg("steps") = steps, py::arg("next") = report.next);
}

py::dict to_dict(const MoveReport& report) {
  py::list at_risk;
  for (const WriteAtRisk& write : report.at_risk) at_risk.append(write.key);
  py::dict dict;
  dict["from"] = report.from;
  dict["to"] = report.to;
  dict["epoch"] = report.epoch;
  dict["lacking"] = report.lacking;
  dict["at_risk"] = std::move(at_risk);
  dict["exact"] = report.exact;
  dict["recovery_point"] = report.recovery_point.transform(to_seconds);
  return dict;
}

py::dict to_dict(const CloseReport& report) {
  const py::dict backlogs;
  for (const TargetBacklog& backlog : report.backlogs) {
    backlogs[py::str(backlog.target)] = std::max(backlog.tasks, backlog.dead_letters);
  }
  return py::dict(py::arg("drained") = report.drained, py::arg("backlogs") = backlogs,
                  py::arg("in_doubt") = report.in_doubt, py::arg("message") = to_string(report));
}

py::dict to_dict(const SyncReport& report) {
  py::dict dict;
  dict["items_synced"] = report.items_synced;
  dict["items_failed"] = report.items_failed;
  dict["duration_ms"] = std::chrono::duration<double, std::milli>(report.duration).count();
  return dict;
}

ReplicaTarget target_of(const py::dict& spec) { return store_config_of("target.", spec); }

ReplicationConfig config_of(const py::dict& spec) {
  ReplicationConfig config;
  Fields from("", spec);
  from.take("name", config.name);
  from.take("data_dir", config.data_dir);
  from.take("region", config.region);
  from.take("read_only", config.read_only);
  from.take_word("topology", config.topology, parse_topology);
  if (const py::object primary = from.pop("primary")) {
    config.primary = store_config_of("primary.", primary);
  }
  py::list stores;
  from.take("targets", stores);
  for (const py::handle& target : stores) {
    config.targets.push_back(target_of(target.cast<py::dict>()));
  }
  stores = py::list();
  from.take("replicas", stores);
  for (const py::handle& replica : stores) {
    config.replicas.push_back(store_config_of("replica.", replica.cast<py::dict>()));
  }
  from.take_word("mode", config.mode, parse_mode);
  from.take("min_sync_replicas", config.min_sync_replicas);
  from.take("write_quorum", config.write_quorum);
  from.take("read_quorum", config.read_quorum);
  from.take("allow_weak_quorum", config.allow_weak_quorum);
  from.take_word("on_insufficient_acks", config.on_insufficient_acks, parse_on_insufficient_acks);
  from.take_word("diverged_writes", config.diverged_writes, parse_diverged_writes);
  from.take_word("read_preference", config.read_preference, parse_read_preference);
  from.take_word("conflict_resolution", config.conflict_resolution, parse_conflict_policy);
  from.take("merger", config.merger);
  py::dict mergers;
  from.take("mergers", mergers);
  for (const auto& [name, merge] : mergers) {
    config.mergers[name.cast<std::string>()] = merger_of(py::reinterpret_borrow<py::object>(merge));
  }
  from.take_seconds("keep_versions", config.keep_versions);
  from.take("read_cache_size", config.read_cache_size);
  from.take_seconds("max_replication_lag", config.max_replication_lag);
  from.take_seconds("health_check_interval", config.health_check_interval);
  from.take_seconds("health_check_timeout", config.health_check_timeout);
  from.take("automatic_failover", config.failover.automatic);
  from.take("before_failover_command", config.failover.before_command);
  from.take("after_failover_command", config.failover.after_command);
  from.take_seconds("failover_command_timeout", config.failover.command_timeout);
  from.take("others_write", config.detection.others_write);
  from.take_seconds("call_timeout", config.call_timeout);
  from.take_seconds("late_write_window", config.late_write_window);
  from.end();
  return config;
}

BackupQuery backup_query_of(const py::dict& spec) {
  BackupQuery query;
  Fields from("", spec);
  from.take("prefix", query.prefix);
  std::optional<std::string> type;
  from.take("backup_type", type);
  if (type) query.type = value_of(parse_backup_type(*type));
  std::optional<double> time;
  from.take("since", time);
  query.since = std::exchange(time, std::nullopt).transform(to_wall_time);
  from.take("until", time);
  query.until = time.transform(to_wall_time);
  from.end();
  return query;
}

std::pair<RetentionPolicy, RetentionOptions> retention_of(const py::dict& spec) {
  RetentionPolicy policy;
  RetentionOptions options;
  Fields from("", spec);
  from.take("last", policy.last);
  from.take("hourly", policy.hourly);
  from.take("daily", policy.daily);
  from.take("weekly", policy.weekly);
  from.take("monthly", policy.monthly);
  from.take("yearly", policy.yearly);
  from.take_seconds("within", policy.within);
  from.take("prefix", options.prefix);
  from.take("dry_run", options.dry_run);
  from.take_word("default_type", options.default_type, parse_backup_type);
  from.end();
  return {policy, options};
}

RestoreOptions restore_options_of(const py::dict& spec) {
  RestoreOptions options;
  Fields from("", spec);
  from.take("key", options.key);
  from.take("is_prefix", options.is_prefix);
  std::optional<double> at;
  from.take("at", at);
  options.at = at.transform(to_wall_time);
  from.take("version", options.version);
  from.take("remove_newer", options.remove_newer);
  from.take("dry_run", options.dry_run);
  from.take("start_after", options.start_after);
  from.take("most", options.most);
  from.end();
  return options;
}

}  // namespace godwit::python
