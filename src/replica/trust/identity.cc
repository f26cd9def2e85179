#include "replica/trust/identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "replica/format/marker.h"

namespace godwit::replica {
namespace {

using Json = nlohmann::json;

constexpr int kFormat = 1;
/// Tolerance between the time recorded in a marker and the marker's modification time.
constexpr Duration kTimeTolerance = std::chrono::seconds(5);

std::int64_t to_number(WallTime time) {
  return std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

WallTime to_time(std::int64_t milliseconds) {
  return WallTime(std::chrono::milliseconds(milliseconds));
}

/// Returns the latest modification time of any object in the backup that contained `marker`, the
/// `.godwit/group` object. If the restore tool did not preserve times, the marker is newer than the
/// time written inside the marker, and any object may come from the backup.
WallTime restored_until(const Json& marker, WallTime modified) {
  const WallTime put = to_time(marker.value("time", to_number(modified)));
  return modified - put < kTimeTolerance ? modified : WallTime::max();
}

/// Fails with precondition_failed if the object `.godwit/group` is missing or no longer has `etag`.
Task<void> check_marker(const Context& context, Store& store, const std::string& etag) {
  GODWIT_CO_TRY(const auto current, co_await head_if_exists(context, store, kMarkerKey));
  if (current && current->etag == etag) co_return Result<void>();
  co_return fail(Error(Code::precondition_failed, "the marker has changed since it was read")
                     .at(location_of(store, "put", kMarkerKey)));
}

}  // namespace

/// Counts a call as in flight during its lifetime.
class Identity::Call {
 public:
  explicit Call(Identity& identity) : identity_(identity) { ++identity_.calls_; }
  Call(Call&&) = delete;
  ~Call() {
    --identity_.calls_;
    identity_.call_ended_.notify_all();
  }

 private:
  Identity& identity_;
};

Identity::Identity(Store& store, LastMarkers& markers, std::string group, std::string name)
    : store_(store), markers_(markers), group_(std::move(group)), name_(std::move(name)) {
  const auto latest = markers_.of(name_);
  if (store_.mount_point() != nullptr && latest) store_.mount_point()->bind(latest->location);
}

Task<Continuity> Identity::check(const Context& context) {
  if (next_note_) GODWIT_CO_CHECK(co_await until_published(context));
  const Call call(*this);
  const Result<bool> moved = co_await this->has_moved(context);
  if (!moved) is_reached_ = false;
  GODWIT_CO_TRY(const bool has_moved, moved);
  const Result<std::uint64_t> found = co_await read(context);
  is_reached_ = found.has_value();
  GODWIT_CO_TRY(number_, found);
  if (number_ == 0) note_.reset();
  if (markers_.is_copy() && !is_marked_) co_return Continuity::ahead;
  const auto number = number_ > 0 ? std::optional(number_) : std::nullopt;
  const auto latest = markers_.of(name_);
  const Continuity continuity = has_moved ? Continuity::rolled_back : continuity_of(latest, number);
  is_rolled_back_ = continuity == Continuity::rolled_back;
  if (is_rolled_back_) copy_ = RestoredStore{.made = restored_until_};
  if (copy_ && note_) note_->is_complete = false;
  if (has_moved) co_return continuity;
  // Another process took over if it wrote the latest marker object. Older markers are late PUTs.
  const bool is_latest =
      (is_marked_ && latest && number_ >= latest->sent) || (published_ > 0 && number_ > published_);
  if (!is_latest || writer_ == writer_id_) co_return continuity;
  is_reached_ = false;
  co_return fail(taken_over());
}

Error Identity::taken_over() const {
  return Error(Code::precondition_failed,
               store_.identity().url + " is now served by another process")
      .with_hint(std::string(kSecondWriterHint));
}

bool Identity::was_ever_marked() const {
  const auto latest = markers_.of(name_);
  return latest && latest->confirmed > 0;
}

bool Identity::is_confirmed() const {
  const auto latest = markers_.of(name_);
  return latest && latest->confirmed == latest->sent;
}

Task<MarkerState> Identity::marker_state(const Context& context) const {
  const auto latest = markers_.of(name_);
  const GetOptions options;
  auto got = co_await store_.get(context, kMarkerKey, options);
  if (!got && got.error().code() == Code::not_found) co_return MarkerState::missing;
  if (!got) co_return std::unexpected(std::move(got).error());
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got->body, kMaxMarkerSize));
  const Json json = Json::parse(text, nullptr, false);
  if (!latest || !json.is_object() || json.contains("copy")) co_return MarkerState::outdated;
  const bool is_latest = json.value("number", std::uint64_t{1}) >= latest->confirmed;
  co_return is_latest ? MarkerState::current : MarkerState::outdated;
}

/// Returns true if the store's path now leads to a different directory with this store's marker
/// object, that is, to a copy of the store. Any other directory fails with unavailable, because it
/// may be the empty mount point of an unmounted disk. The store stays pinned to a specific
/// directory throughout, because concurrent writes would otherwise follow the path anywhere.
Task<bool> Identity::has_moved(const Context& context) {
  MountPoint* const mount = store_.mount_point();
  const auto latest = markers_.of(name_);
  if (mount == nullptr || !latest || latest->location.empty()) co_return false;
  const auto current = co_await mount->name(context);
  if (current && *current == latest->location) co_return false;
  if (!current && current.error().code() != Code::unavailable) {
    co_return std::unexpected(current.error());
  }
  if (current) {
    mount->bind(*current);
    const auto number = co_await read(context);
    if (number && *number > 0) co_return true;
    // The store may have been replaced during the read.
    mount->bind(markers_.of(name_).value_or(*latest).location);
  }
  const std::string url = store_.identity().url;
  co_return fail(
      Error(Code::unavailable, url + " is missing or points to another directory")
          .with_hint(
              "mount the disk or restore the directory; if the data is lost, see the runbook to "
              "replace the store or start with a new data_dir"));
}

/// Reads the store's marker object and returns its sequence number, or 0 if there is none.
Task<std::uint64_t> Identity::read(const Context& context) {
  const GetOptions options;
  etag_.clear();
  copy_.reset();
  restored_until_ = {};
  dump_ = 0;
  auto got = co_await store_.get(context, kMarkerKey, options);
  if (!got && got.error().code() == Code::not_found) co_return 0;
  if (!got) co_return std::unexpected(std::move(got).error());
  etag_ = got->info.etag;
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got->body, kMaxMarkerSize));
  const Json json = Json::parse(text, nullptr, false);
  GODWIT_CO_TRY(MarkerContents marker, parse_marker(store_, text));
  writer_ = json.value("writer", "");
  if (json.contains("dump") && json["dump"].is_number_unsigned()) json["dump"].get_to(dump_);
  restored_until_ = restored_until(json, got->info.modified);
  if (json.contains("copy")) copy_ = RestoredStore{.made = to_time(json.value("copy", 0L))};
  if (copy_) restored_until_ = std::max(restored_until_, copy_->made);
  GODWIT_CO_CHECK(check_marker_names(store_, marker.names, {group_, stored_name_}));
  if (keeps_notes_) note_ = std::move(marker.note);
  co_return json.value("number", std::uint64_t{1});
}

Task<void> Identity::mark(const Context& context, const std::optional<RestoredStore>& copy) {
  if (next_note_) GODWIT_CO_CHECK(co_await until_published(context));
  const Call call(*this);
  auto put = [this, &context, &copy](std::uint64_t number) {
    return this->put(context, number, copy);
  };
  NextMarker next{.store = name_, .above = number_, .put = std::move(put)};
  GODWIT_CO_CHECK(co_await markers_.mark(std::move(next)));
  co_return Result<void>();
}

Task<void> Identity::claim(const Context& context) {
  if (next_note_) GODWIT_CO_CHECK(co_await until_published(context));
  const Call call(*this);
  if (!has_marker()) co_return Result<void>();
  const std::optional<RestoredStore> copy = copy_;
  const bool was_marked = is_marked_;
  const auto claimed = co_await put(context, number_ + 1, copy);
  is_marked_ = was_marked;
  GODWIT_CO_CHECK(claimed);
  co_return Result<void>();
}

Task<void> Identity::seal(const Context& context, std::uint64_t dump, Continuity continuity) {
  GODWIT_ASSERT(calls_ == 0);
  const std::optional<RestoredStore> intact;
  auto write = [&](std::uint64_t number) { return put(context, number, intact, dump); };
  if (continuity != Continuity::same) {
    GODWIT_CO_CHECK(co_await write(number_ + 1));
    co_return Result<void>();
  }
  NextMarker last{.store = name_, .above = number_, .put = write};
  co_return co_await markers_.mark(std::move(last));
}

Task<void> Identity::until_published(const Context& context) {
  return call_ended_.wait_until(context, [this] { return !next_note_; });
}

Task<void> Identity::publish(const Context& context, const MarkerNote& note) {
  GODWIT_CO_CHECK(co_await call_ended_.wait_until(context, [this] { return calls_ == 0; }));
  if (is_rolled_back_) co_return fail(Code::not_found, "the store has lost its latest marker");
  if (note_ && note_->state.epoch > note.state.epoch) co_return fail(taken_over());
  const Call call(*this);
  next_note_ = note;
  // A failed `check` has discarded the ETag, and a put whose response was lost has outdated it.
  const bool has_etag = is_reached_;
  Result<void> written;
  if (has_etag) written = co_await rewrite(context);
  const auto is_conflict = [](Code code) {
    return code == Code::precondition_failed || code == Code::not_found;
  };
  if (!has_etag || (!written && is_conflict(written.error().code()))) {
    written = co_await refresh_etag(context);
    if (written) written = co_await rewrite(context);
  }
  next_note_.reset();
  if (written) published_ = number_;
  co_return written;
}

/// Writes the marker again, without vouching for a catalog that is still being rebuilt.
Task<void> Identity::rewrite(const Context& context) {
  const std::optional<RestoredStore> copy = copy_;
  if (!has_marker()) {
    auto first = [this, &context, &copy](std::uint64_t number) {
      return put(context, number, copy);
    };
    NextMarker next{.store = name_, .put = std::move(first)};
    co_return co_await markers_.mark(std::move(next));
  }
  const bool was_marked = is_marked_;
  const auto written = co_await put(context, number_, copy);
  is_marked_ = was_marked;
  GODWIT_CO_CHECK(written);
  co_return Result<void>();
}

/// Reads the marker's ETag. Errors: as for `publish`, if only `check` can judge the marker.
Task<void> Identity::refresh_etag(const Context& context) {
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await store_.get(context, kMarkerKey, whole));
  GODWIT_CO_TRY(const std::string text, co_await read_all(*got.body, kMaxMarkerSize));
  GODWIT_CO_TRY(const MarkerNames names, parse_marker_names(store_, text));
  GODWIT_CO_CHECK(check_marker_names(store_, names, {group_, stored_name_}));
  const Json json = Json::parse(text);
  const auto number = json.value("number", std::uint64_t{1});
  const std::string writer = json.value("writer", "");
  if (number < number_) co_return fail(Code::not_found, "the store has lost its latest marker");
  if (writer != writer_id_ && (writer != writer_ || number > number_)) co_return fail(taken_over());
  // A first marker counts only once `data_dir` records it, so `rewrite` must write another.
  if (has_marker()) number_ = number;
  etag_ = got.info.etag;
  if (json.contains("copy")) copy_ = RestoredStore{.made = to_time(json.value("copy", 0L))};
  co_return Result<void>();
}

/// Pins a store that has no recorded location to its current directory, so that a directory that
/// vanishes during its first marker write is not recreated. Returns the directory's name, or "" if
/// nothing was pinned. A directory that does not exist yet is created by the marker write.
asio::awaitable<std::string> Identity::pin_new_directory(const Context& context) {
  MountPoint* const mount = store_.mount_point();
  const auto latest = markers_.of(name_);
  if (mount == nullptr || (latest && !latest->location.empty())) co_return "";
  const auto name = co_await mount->name(context);
  if (name) mount->bind(*name);
  co_return name.value_or("");
}

/// Writes the store's marker object, and returns the name of the store's current location.
Task<std::string> Identity::put(const Context& context, std::uint64_t number,
                                const std::optional<RestoredStore>& copy, std::uint64_t dump) {
  if (writer_id_.empty()) writer_id_ = fmt::to_string(context.world().random());
  Json json = {{"format", kFormat},      {"group", group_},
               {"target", stored_name_}, {"number", number},
               {"writer", writer_id_},   {"time", to_number(context.world().wall_now())}};
  if (copy) json["copy"] = to_number(copy->made);
  if (dump != 0) json["dump"] = dump;
  std::optional<MarkerNote> note = next_note_ ? next_note_ : note_;
  if (note && copy) note->is_complete = false;
  if (note) json["note"] = Json::parse(encode_note(*note));
  const std::string text = json.dump(2) + "\n";
  ViewBody body(as_bytes(text));
  const Upload upload{.body = &body, .size = text.size()};
  PutOptions options{.metadata = {.content_type = "application/json"}, .etag = etag_};
  // Use a conditional put: a store emptied since the last check must not be marked as intact.
  const Capabilities& can = store_.capabilities();
  if (!etag_.empty() && can.put_if_match) options.condition = Condition::matches;
  if (etag_.empty() && can.put_if_absent) options.condition = Condition::absent;
  // A directory store has no conditional put, so check the ETag just before writing instead.
  if (!etag_.empty() && !can.put_if_match) {
    GODWIT_CO_CHECK(co_await check_marker(context, store_, etag_));
  }
  const std::string pinned = co_await pin_new_directory(context);
  auto put = co_await store_.put(context, kMarkerKey, upload, options);
  MountPoint* const mount = store_.mount_point();
  if (!put) {
    // A directory that rejects the marker, such as a read-only one, may be replaced by another.
    const bool is_rejected =
        put.error().outcome() == Outcome::not_applied && put.error().code() != Code::unavailable;
    if (is_rejected && !pinned.empty()) mount->bind("");
    co_return std::unexpected(std::move(put).error());
  }
  etag_ = std::move(put->etag);
  number_ = number;
  copy_ = copy;
  dump_ = dump;
  note_ = std::move(note);
  is_rolled_back_ = false;
  is_marked_ = true;
  if (mount == nullptr || !pinned.empty()) co_return pinned;
  GODWIT_CO_TRY(std::string name, co_await mount->name(context));
  mount->bind(name);
  co_return name;
}

}  // namespace godwit::replica
