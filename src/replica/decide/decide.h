#pragma once

#include <functional>

#include "group/interface/outbox.h"
#include "replica/decide/draft.h"
#include "replica/format/operation.h"
#include "replica/format/write_params.h"

// Turns each operation into one entry, or into an error. All functions are pure: they read the
// draft's rows and fill its entry.
namespace godwit::log {

/// The key of the format::EpochRecord.
inline constexpr std::string_view kEpochKey = ".godwit/system/epoch";

/// A client's operation, after its body has been staged.
struct ClientWrite {
  const std::string& key;
  const replica::Operation& operation;
  const WriteParams& options;
  /// The attributes and the body of a put or of a new bucket's marker, or the value of a record.
  const format::Row& content;
  const group::Subscriptions& subscriptions;
};

/// Decides a client's operation. The receipt's version lacks its region.
/// Errors: those of the operation, of its condition, and of replica::bucket_is_gone.
[[nodiscard]] Result<Receipt> decide(Draft& draft, const ClientWrite& write);

/// Fails with precondition_failed unless `current` is the version that the write expects, if any.
[[nodiscard]] Result<void> check_condition(const WriteParams& options, const OptionalRow& current);

/// Returns the notification in a row of EVENT. Errors: corrupted.
[[nodiscard]] Result<group::Notice> notice_in(const format::Row& row);

/// Returns true if `entry` changes an object of a bucket that is older than `epoch`. A protection
/// does not count. Errors: those of `rows`.
[[nodiscard]] Result<bool> continues_from_before(const Rows& rows, const format::Entry& entry,
                                                 std::uint64_t epoch);

using RowLookup = std::function<Result<OptionalRow>(const RowKey&)>;
/// Returns the incarnation of the bucket of `key`, and its versioning and locks, as a text.
/// Errors: those of `find`.
[[nodiscard]] Result<std::string> bucket_state_of(const std::string& key, const RowLookup& find);

/// Returns the review item that keeps the body of `version`. Every store may lack that body.
[[nodiscard]] format::Row review_item(format::Row version);
/// Adds a review item, which stays a leftover only if the group has never had a loss.
/// Errors: those of the draft's rows.
[[nodiscard]] Result<void> put_review_item(Draft& draft, format::Row item);

/// Returns the row of the system record `key`.
[[nodiscard]] format::Row record_row(std::string key, std::string value);

/// Returns the key of the uploaded object, if `operation` marks the upload `key` as completed.
[[nodiscard]] std::optional<std::string> completed_key(const std::string& key,
                                                       const replica::Operation& operation);

}  // namespace godwit::log
