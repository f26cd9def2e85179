#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/swarm/model.h"

namespace godwit::swarm {
namespace {

using Version = KeyModel::Version;
using Versions = KeyModel::State;

/// The tag of a version whose tag the model cannot know.
constexpr std::string_view kAnyTag = "?";

/// Returns true if `other` may have changed the key's versions during `operation`. A write without
/// a definite response can take effect after its end.
bool may_race(const Operation& operation, const Operation& other) {
  const Status status = other.response.status;
  if (&other == &operation || other.request.verb > Verb::remove_version) return false;
  if (status == Status::refused || status == Status::declined) return false;
  return other.start <= operation.end && (other.end >= operation.start || !other.is_ok());
}

/// Computes one step of KeyModel.
class KeyStep {
 public:
  KeyStep(const KeyModel& model, Versions state, const Operation& operation)
      : model_(model), state_(std::move(state)), operation_(operation) {}

  Step<Versions> run() {
    if (operation_.got("NoSuchBucket")) return list({});
    switch (request_.verb) {
      case Verb::put:
      case Verb::copy:
      case Verb::restore: return put();
      case Verb::remove: return remove();
      case Verb::get: return get();
      case Verb::list_versions: return operation_.is_ok() ? list(shown_) : impossible_error();
      case Verb::delete_bucket: return delete_bucket();
      default: return address_version();
    }
  }

 private:
  Step<Versions> done() { return std::vector<Versions>{std::move(state_)}; }
  static Step<Versions> impossible_error() { return std::unexpected("the error is impossible"); }
  /// Tells a permanent loss from a miss during the faults, so that a known miss hides no loss.
  [[nodiscard]] Step<Versions> lost(const Version& version) const {
    const bool is_final = operation_.is_final;
    if (version.lock.protects())
      return std::unexpected(is_final ? "a locked version is lost"
                                      : "a request misses a locked version");
    if (version.content.empty())
      return std::unexpected(is_final ? "a delete marker is lost"
                                      : "a request misses a delete marker");
    return std::unexpected(is_final ? "a version is lost" : "a request misses a version");
  }
  [[nodiscard]] bool is_refused() const { return operation_.response.status == Status::refused; }

  [[nodiscard]] bool is_old(const Version& version) const {
    return model_.expires_after && version.written + *model_.expires_after <= operation_.end;
  }
  [[nodiscard]] bool may_be_gone(const Version& version) const {
    return is_old(version) && !version.lock.protects();
  }

  /// Returns true if the current version can have `content`, and `id` unless that is empty.
  [[nodiscard]] bool may_be_current(const std::string& content, const std::string& id = {}) const {
    for (const Version& version : state_) {
      const bool has_id = id.empty() || version.id == id;
      if (version.content == content && has_id) return true;
      if (!may_be_gone(version)) break;
    }
    return false;
  }
  [[nodiscard]] bool may_be_absent() const {
    return state_.empty() || state_.front().content.empty() || is_old(state_.front());
  }

  /// Returns true if adding the version `id` now contradicts the order of the final listing.
  [[nodiscard]] bool is_out_of_order(const std::string& id) const {
    if (!hindsight_.final_ids) return false;
    const std::vector<std::string>& listed = *hindsight_.final_ids;
    const auto position = std::ranges::find(listed, id);
    if (position == listed.end()) return false;
    const auto exists = [this](const std::string& other) {
      return std::ranges::count(state_, other, &Version::id) > 0;
    };
    const auto is_overdue = [&](const std::string& older) {
      return !exists(older) && !hindsight_.final_markers.contains(older);
    };
    return std::any_of(listed.begin(), position, exists) ||
           std::any_of(position + 1, listed.end(), is_overdue);
  }

  /// Returns the IDs that the write's version can have. An empty ID is one that nobody has seen.
  [[nodiscard]] std::vector<std::string> possible_ids(const std::string& content) const {
    if (!shown_.empty()) return {shown_.front().id};
    std::vector<std::string> ids;
    for (const auto& [id, shown_content] : hindsight_.unclaimed) {
      if (shown_content == content) ids.push_back(id);
    }
    const bool may_be_unseen = operation_.is_ok() || model_.expires_after || !hindsight_.final_ids;
    if (model_.may_be_versioned && may_be_unseen) ids.emplace_back();
    if (model_.may_be_unversioned) ids.emplace_back(kNullId);
    return ids;
  }

  /// Returns the states after adding a version with each ID that the response allows.
  Step<Versions> add(const std::string& content) {
    // A common name for all contents that nobody has seen makes more states equal.
    const bool is_seen =
        operation_.is_ok() || content.empty() || hindsight_.contents.contains(content);
    const Duration written = model_.expires_after ? operation_.start : Duration();
    std::vector<Versions> states;
    std::string_view objection = kOutOfOrder;
    for (const std::string& id : possible_ids(content)) {
      Versions state = state_;
      const auto has_id = [&id](const Version& old) { return !id.empty() && old.id == id; };
      if (std::erase_if(state, has_id) > 0 && id != kNullId) {
        objection = "a version ID is used twice";
      } else if (!is_out_of_order(id)) {
        state.insert(state.begin(),
                     {id, is_seen ? content : "unseen", written, request_.lock, inherited_tag()});
        states.push_back(std::move(state));
      }
    }
    if (states.empty()) return std::unexpected(objection);
    return states;
  }

  Step<Versions> put() {
    const std::optional<std::string>& expected = request_.expected;
    if (is_refused()) {
      // BucketModel checks InvalidRequest. The source of a copy is not checked.
      if (operation_.got("InvalidRequest") || request_.verb != Verb::put) return done();
      if (expected && operation_.got("ConditionalRequestConflict")) {
        if (hindsight_.raced.contains(&operation_)) return done();
        return std::unexpected("a conflict has no concurrent write");
      }
      const bool is_mismatch = operation_.got("PreconditionFailed") || operation_.got("NoSuchKey");
      if (!expected || !is_mismatch) return impossible_error();
      const std::string current = state_.empty() ? "" : state_.front().content;
      if (current != *expected || (!state_.empty() && is_old(state_.front()))) return done();
      return std::unexpected("a true condition is refused");
    }
    if (expected) {
      const bool holds = expected->empty() ? may_be_absent() : may_be_current(*expected);
      if (!holds) return std::unexpected("a false condition is accepted");
    }
    return add(request_.value);
  }

  Step<Versions> remove() {
    if (is_refused()) return impossible_error();
    if (!shown_.empty()) return add("");
    std::vector<Versions> states;
    if (!operation_.is_ok() && model_.may_be_versioned) states = add("").value_or(states);
    if (operation_.is_ok() || model_.may_be_unversioned) {
      std::erase_if(state_, [](const Version& version) { return version.id == kNullId; });
      states.push_back(std::move(state_));
    }
    return states;
  }

  Step<Versions> get() {
    if (operation_.got("NoSuchKey")) return may_be_absent() ? done() : lost(state_.front());
    if (!operation_.is_ok()) return impossible_error();
    const ShownVersion& shown = shown_.front();
    if (!may_be_current(shown.content, shown.id)) {
      const bool exists = std::ranges::count(state_, shown.content, &Version::content) > 0;
      return std::unexpected(exists ? "a noncurrent version is current" : kReturned);
    }

    return done();
  }

  Step<Versions> list(const std::vector<ShownVersion>& listed) {
    for (const ShownVersion& shown : listed) {
      if (shown.is_latest != (&shown == &listed.front())) {
        return std::unexpected(listed.front().content.empty()
                                   ? "the newest entry is a marker, but not the latest"
                                   : "the newest entry is a version, but not the latest");
      }
    }
    const auto is_ignored = [this](const auto& version) {
      return model_.expires_after && version.content.empty();
    };
    std::vector<ShownVersion> left = listed;
    std::erase_if(left, is_ignored);
    Versions remaining;
    for (Version version : state_) {
      const auto is_same = [&](const ShownVersion& shown) {
        return shown.content == version.content && shown.id == version.id;
      };
      if (!left.empty() && is_same(left.front())) {
        left.erase(left.begin());
      } else if (!is_ignored(version)) {
        if (may_be_gone(version)) continue;
        if (version.id == kNullId && !version.content.empty() && !left.empty() &&
            left.front().content == version.content) {
          return std::unexpected("a version has changed its ID");
        }
        return std::ranges::any_of(left, is_same) ? surplus(left.front()) : lost(version);
      }
      remaining.push_back(std::move(version));
    }
    if (!left.empty()) return surplus(left.front());
    return std::vector<Versions>{std::move(remaining)};
  }

  /// Explains why a listing cannot have `shown` at its position.
  [[nodiscard]] Step<Versions> surplus(const ShownVersion& shown) const {
    if (std::ranges::count(state_, shown.id, &Version::id) > 0 && shown.id != kNullId) {
      return std::unexpected(kOutOfOrder);
    }
    if (shown.content.empty()) return std::unexpected("a deleted or unrequested marker exists");
    const bool is_duplicate = std::ranges::count(state_, shown.content, &Version::content) > 0;
    return std::unexpected(is_duplicate ? "one write has made two versions" : kReturned);
  }

  Step<Versions> delete_bucket() {
    // A bucket that clients delete has no other key.
    if (is_refused())
      return state_.empty() ? std::unexpected("an empty bucket cannot be deleted") : done();
    const auto locked = std::ranges::find(
        state_, true, [](const Version& version) { return version.lock.protects(); });
    if (locked != state_.end()) return std::unexpected("a bucket with a locked version is deleted");
    if (!state_.empty()) return std::unexpected("a bucket with objects is deleted");
    return std::vector<Versions>(1);
  }

  /// Returns the tag of a new version. A restore copies the latest tag of its source, but reads
  /// that tag before it writes.
  [[nodiscard]] std::string inherited_tag() const {
    if (request_.verb != Verb::restore) return "";
    const auto source = std::ranges::find(state_, request_.version, &Version::id);
    const bool is_stable = source != state_.end() && source->tagged < operation_.start;
    return is_stable ? source->tag : std::string(kAnyTag);
  }

  /// Handles the requests that name a version.
  Step<Versions> address_version() {
    if (operation_.got("InvalidRequest")) return done();  // BucketModel checks this error
    const auto version = std::ranges::find(state_, request_.version, &Version::id);
    const bool is_missing = operation_.got("NoSuchVersion") || operation_.got("InvalidArgument");
    // The request may have reached a version that a hidden write had already deleted or replaced.
    const bool is_hidden_tag = model_.allows_hidden_writes && request_.verb == Verb::set_tags;
    if (version == state_.end()) {
      if (is_missing || (request_.verb == Verb::remove_version && !is_refused())) return done();
      const bool is_rule_marker = model_.expires_after && operation_.got("MethodNotAllowed");
      return is_hidden_tag || is_rule_marker ? done() : std::unexpected(kReturned);
    }
    if (is_missing && !may_be_gone(*version)) return lost(*version);
    if (request_.verb == Verb::remove_version) {
      if (version->lock.protects()) {
        return operation_.got("AccessDenied") ? done()
                                              : std::unexpected("a locked version is deleted");
      }
      if (is_refused()) return std::unexpected("a version without a lock cannot be deleted");
    }
    if (is_missing || request_.verb == Verb::remove_version) {
      state_.erase(version);
      return done();
    }
    const bool is_marker = version->content.empty();
    if (operation_.got("MethodNotAllowed"))
      return is_marker || is_old(*version) ? done() : lost(*version);
    if (is_refused()) return impossible_error();
    if (is_marker) return std::unexpected(kReturned);
    return use(*version);
  }

  /// Reads or changes the attributes of a version.
  Step<Versions> use(Version& version) {
    if (request_.verb == Verb::set_tags) {
      version.tag = request_.value;
      version.tagged = operation_.is_ok() ? operation_.end : Duration::max();
    }
    if (request_.verb == Verb::set_retention) version.lock.is_retained = true;
    if (request_.verb == Verb::set_retention && version.was_held) {
      const Versions released = state_;
      version.lock.is_held = true;
      return std::vector{released, state_};
    }
    if (request_.verb == Verb::set_hold)
      version.was_held |= model_.replays_locks && version.lock.is_held;
    if (request_.verb == Verb::set_hold) version.lock.is_held = request_.value == "ON";
    if (request_.verb == Verb::get_tags && !model_.allows_hidden_writes && version.tag != kAnyTag &&
        operation_.response.value != version.tag) {
      return std::unexpected("the tags are wrong");
    }
    if (request_.verb == Verb::get_version) {
      if (shown_.front().content != version.content) return std::unexpected("the content is wrong");
      if (shown_.front().lock != version.lock) return std::unexpected("the lock is wrong");
    }
    return done();
  }

  static constexpr const char* kOutOfOrder = "versions are out of order";
  static constexpr const char* kReturned = "a deleted or replaced version exists";

  const KeyModel& model_;
  const KeyModel::Hindsight& hindsight_ = model_.hindsight;
  Versions state_;
  const Operation& operation_;
  const Request& request_ = operation_.request;
  const std::vector<ShownVersion>& shown_ = operation_.response.versions;
};

}  // namespace

KeyModel::Hindsight KeyModel::Hindsight::of(const std::vector<const Operation*>& operations) {
  Hindsight hindsight;
  std::vector<std::string> claimed{kNullId};
  for (const Operation* const operation : operations) {
    std::vector<std::string> ids;
    for (const ShownVersion& shown : operation->response.versions) {
      hindsight.contents.insert(shown.content);
      hindsight.unclaimed[shown.id] = shown.content;
      if (operation->is_write()) claimed.push_back(shown.id);
      if (shown.id != kNullId) ids.push_back(shown.id);
      if (operation->is_final && shown.content.empty()) hindsight.final_markers.insert(shown.id);
    }
    const auto races = [operation](const Operation* other) { return may_race(*operation, *other); };
    if (operation->request.expected && std::ranges::any_of(operations, races))
      hindsight.raced.insert(operation);
    const bool is_listing = operation->request.verb == Verb::list_versions && operation->is_ok();
    if (is_listing && operation->is_final) hindsight.final_ids = std::move(ids);
  }
  for (const std::string& id : claimed) hindsight.unclaimed.erase(id);
  return hindsight;
}

Step<Versions> KeyModel::next(const State& state, const Operation& operation) const {
  return KeyStep(*this, state, operation).run();
}

std::string KeyModel::describe(const State& state) {
  std::string text;
  for (const Version& version : state) {
    text += fmt::format("[{} {}{}{}{}{}] ", version.id.empty() ? "#?" : short_id(version.id),
                        version.content.empty() ? "marker" : version.content,
                        version.lock.is_retained ? " retained" : "",
                        version.lock.is_held ? " held" : "", version.tag.empty() ? "" : " ",
                        version.tag);
  }
  return text.empty() ? "no versions" : text;
}

}  // namespace godwit::swarm
