// BucketModel and AccessKeyModel.
#include <fmt/format.h>

#include <utility>

#include "sim/swarm/model.h"

namespace godwit::swarm {
namespace {

using Bucket = BucketModel::State;
using AccessKey = AccessKeyModel::State;

constexpr const char* kWrongError = "the error is impossible";
constexpr const char* kWrongLocation = "the location is wrong";

/// Returns `state` if `is_possible`, and otherwise the reason.
template <class State>
Step<State> require(bool is_possible, State state, std::string_view reason) {
  if (!is_possible) return std::unexpected(reason);
  return std::vector{std::move(state)};
}

Step<Bucket> check_versioning(const Bucket& bucket, bool is_consistent) {
  return require(is_consistent, bucket,
                 bucket.has_lock ? "a bucket with object lock is unversioned"
                                 : "the versioning state is wrong");
}

Step<Bucket> check_lock(const Bucket& bucket, bool has_lock) {
  return require(
      bucket.has_lock == has_lock, bucket,
      has_lock ? "a bucket has an unrequested object lock" : "object lock is turned off");
}

/// Checks the response to an object request against a bucket that exists.
Step<Bucket> observe(const Bucket& bucket, const Operation& operation) {
  const Request& request = operation.request;
  const std::vector<ShownVersion>& shown = operation.response.versions;
  if (operation.got("InvalidRequest")) return check_lock(bucket, false);
  if (request.verb == Verb::set_retention || request.verb == Verb::set_hold ||
      request.lock.protects()) {
    return check_lock(bucket, true);
  }
  if (request.verb > Verb::remove || (shown.empty() && request.verb != Verb::remove)) {
    return std::vector{bucket};
  }
  if (shown.empty()) return check_versioning(bucket, bucket.versioning.empty());
  if (shown.front().id != kNullId) return check_versioning(bucket, bucket.versioning == "Enabled");
  if (request.verb == Verb::remove)
    return check_versioning(bucket, bucket.versioning == "Suspended");
  return check_versioning(bucket, bucket.versioning != "Enabled");
}

Step<Bucket> create_bucket(const Bucket& bucket, const Operation& operation) {
  const bool wants_lock = operation.request.value == kWithLock;
  const std::string& location = operation.request.location;
  const bool is_elsewhere = bucket.exists && !location.empty() && location != bucket.location;
  if (operation.got("BucketAlreadyExists"))
    return require(is_elsewhere, bucket, "a name is taken, but by no bucket in another location");
  if (is_elsewhere) return std::unexpected(kWrongLocation);
  if (operation.got("BucketAlreadyOwnedByYou")) {
    return require(bucket.exists, bucket, "a deleted bucket exists");
  }
  if (operation.response.status == Status::refused) return std::unexpected(kWrongError);
  // As in us-east-1, creating an existing bucket succeeds, unless that would claim a missing lock.
  if (bucket.exists)
    return require(!wants_lock || bucket.has_lock, bucket, "a bucket is created twice");
  return std::vector{Bucket{true, wants_lock ? "Enabled" : "", wants_lock, "", location}};
}

/// Returns true for a response that an empty bucket without settings gives too. Such a response
/// does no harm if the bucket has just been deleted.
bool describes_empty_bucket(const Operation& operation) {
  switch (operation.request.verb) {
    case Verb::delete_bucket: return operation.is_ok();
    case Verb::get_versioning: return operation.response.value.empty();
    case Verb::get_lock: return !operation.is_ok();
    default: return false;
  }
}

/// Handles a request to a bucket that exists.
Step<Bucket> use_bucket(Bucket bucket, const Operation& operation) {
  const std::string& sent = operation.request.value;
  const std::string& received = operation.response.value;
  const bool is_accepted = operation.response.status != Status::refused;
  switch (operation.request.verb) {
    case Verb::delete_bucket:
      if (is_accepted) return std::vector{Bucket()};
      return require(operation.got("BucketNotEmpty"), bucket, kWrongError);
    case Verb::set_versioning:
      if (operation.got("InvalidBucketState")) return check_lock(bucket, true);
      if (sent != "Enabled" && bucket.has_lock) return check_lock(bucket, false);
      bucket.versioning = sent;
      break;
    case Verb::set_policy: bucket.hidden_key = sent; break;
    case Verb::get_versioning: return check_versioning(bucket, received == bucket.versioning);
    case Verb::get_lock: return check_lock(bucket, operation.is_ok());
    case Verb::get_policy:
      return require(received == bucket.hidden_key, bucket, "the policy is wrong");
    case Verb::get_hidden:
      return require(operation.got("AccessDenied") == (sent == bucket.hidden_key), bucket,
                     "the wrong policy is enforced");
    case Verb::head_bucket:
      if (is_accepted) return require(received == bucket.location, bucket, kWrongLocation);
      break;
    case Verb::set_lifecycle: break;
    default: return observe(bucket, operation);
  }
  return require(is_accepted, bucket, kWrongError);
}

}  // namespace

bool BucketModel::observes_bucket(const Operation& operation) {
  if (operation.got("NoSuchBucket") || operation.got("InvalidRequest")) return true;
  // A response that neither stores nor returns an object does no harm in a deleted bucket.
  const Verb verb = operation.request.verb;
  const bool has_effect =
      verb <= Verb::remove || verb == Verb::set_retention || verb == Verb::set_hold;
  return operation.is_ok() && (has_effect || !operation.response.versions.empty());
}

Step<Bucket> BucketModel::next(const State& state, const Operation& operation) const {
  if (operation.got("NoSuchBucket")) return require(!state.exists, state, "a bucket is lost");
  if (operation.request.verb == Verb::create_bucket) return create_bucket(state, operation);
  if (state.exists) return use_bucket(state, operation);
  if (describes_empty_bucket(operation) && exemptions->excuse(Exemption::deleted_bucket))
    return std::vector{state};
  return std::unexpected(operation.is_write() ? "a deleted bucket accepts a write"
                                              : "a deleted bucket exists");
}

std::string BucketModel::describe(const State& state) {
  if (!state.exists) return "no bucket";
  return fmt::format("versioning '{}', {}, policy '{}'{}", state.versioning,
                     state.has_lock ? "object lock" : "no object lock", state.hidden_key,
                     state.location.empty() ? "" : ", in " + state.location);
}

Step<AccessKey> AccessKeyModel::next(const State& state, const Operation& operation) {
  const Request& request = operation.request;
  const bool exists = !state.secret.empty();
  if (operation.got("InvalidAccessKeyId")) return require(!exists, state, "an access key is lost");
  if (request.verb == Verb::create_key && !operation.got("KeyExists")) {
    return require(!exists, AccessKey{request.value}, "an access key is created twice");
  }
  if (!exists) return std::unexpected("a revoked access key exists");
  switch (request.verb) {
    case Verb::create_key: return std::vector{state};
    case Verb::revoke_key: return std::vector{AccessKey()};
    case Verb::set_right: return std::vector{AccessKey{state.secret, request.value == kAllow}};
    default: break;
  }
  if (operation.got("SignatureDoesNotMatch") != (request.value != state.secret)) {
    return std::unexpected("the secret of an access key is wrong");
  }
  const bool is_right =
      request.value != state.secret || operation.got("AccessDenied") != state.may_read;
  return require(is_right, state, "the rights of an access key are wrong");
}

std::string AccessKeyModel::describe(const State& state) {
  if (state.secret.empty()) return "no access key";
  return fmt::format("{}, which may {}read", state.secret, state.may_read ? "" : "not ");
}

}  // namespace godwit::swarm
