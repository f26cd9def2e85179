#include "coordination/etcd_coordinator.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "coordination/group_file.h"

namespace godwit {
namespace {

class EtcdCoordinator final : public Coordinator {
 public:
  EtcdCoordinator(std::unique_ptr<etcd::Client> client, std::string prefix)
      : client_(std::move(client)), prefix_(std::move(prefix)) {}

  Task<GroupSnapshot> read(const Context& context, const std::string& group) override {
    GODWIT_CO_TRY(const etcd::KeyValue row, co_await row_of(context, group));
    GODWIT_CO_TRY(GroupSnapshot snapshot, decode(row));
    last_read_[group] = {.row = row, .revision = snapshot.revision};
    co_return snapshot;
  }

  Task<std::uint64_t> compare_and_swap(const Context& context, const std::string& group,
                                       const GroupSnapshot& next) override {
    // Save a round trip after a `read`. If the entry has changed since, `replace` fails.
    const auto last = last_read_.extract(group);
    etcd::KeyValue row;
    if (last && last.mapped().revision == next.revision) {
      row = last.mapped().row;
    } else {
      GODWIT_CO_TRY(row, co_await row_of(context, group));
    }
    GODWIT_CO_TRY(const GroupSnapshot before, decode(row));
    if (before.revision != next.revision) {
      co_return fail(Code::precondition_failed,
                     "another node changed the group's state concurrently");
    }
    GODWIT_CO_CHECK(check_succession(before.state, next.state));
    const GroupRecord record{.group = group, .snapshot = {next.state, next.revision + 1}};
    row.value = encode_group(record);
    auto replaced = co_await client_->replace(context, row);
    if (!replaced) co_return fail(std::move(replaced).error().with(Outcome::unknown));
    co_return record.snapshot.revision;
  }

  Task<LeaseId> grant_lease(const Context& context, std::chrono::seconds ttl) override {
    return client_->grant(context, ttl);
  }
  Task<void> renew_lease(const Context& context, LeaseId lease) override {
    return client_->renew(context, lease);
  }
  Task<void> check_lease(const Context& context, LeaseId lease) override {
    GODWIT_CO_CHECK(co_await client_->time_to_live(context, lease));
    co_return Result<void>();
  }
  Task<void> revoke_lease(const Context& context, LeaseId lease) override {
    return client_->revoke(context, lease);
  }
  Task<void> close() override { co_return Result<void>(); }

 private:
  struct LastRead {
    etcd::KeyValue row;
    std::uint64_t revision = 0;
  };

  /// Returns the group's etcd entry. If the entry does not exist, only its key is set.
  Task<etcd::KeyValue> row_of(const Context& context, const std::string& group) {
    GODWIT_CO_CHECK(check_name("a group", group));
    etcd::KeyValue row{.key = fmt::format("{}/{}/state", prefix_, group)};
    GODWIT_CO_TRY(const etcd::Snapshot found, co_await client_->list(context, row.key));
    if (!found.keys.empty() && found.keys.front().key == row.key) row = found.keys.front();
    co_return row;
  }

  static Result<GroupSnapshot> decode(const etcd::KeyValue& row) {
    if (row.changed == 0) return GroupSnapshot();
    Result<GroupRecord> record = decode_group(row.value);
    if (record) return std::move(record->snapshot);
    return fail(std::move(record).error().with_context(row.key).with_hint(
        "if no other program uses the key, delete the key: the running nodes recreate it"));
  }

  std::unique_ptr<etcd::Client> client_;
  std::string prefix_;
  std::map<std::string, LastRead> last_read_;  ///< by group
};

}  // namespace

std::unique_ptr<Coordinator> make_etcd_coordinator(std::unique_ptr<etcd::Client> client,
                                                   std::string prefix) {
  while (prefix.ends_with('/')) prefix.pop_back();
  return std::make_unique<EtcdCoordinator>(std::move(client), std::move(prefix));
}

}  // namespace godwit
