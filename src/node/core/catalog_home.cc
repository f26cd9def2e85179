#include "node/stores/catalog_home.h"

#include <fmt/format.h>

#include <filesystem>
#include <sstream>
#include <utility>

#include "kv/postgres/postgres_database.h"
#include "kv/rocks_engine.h"
#include "replica/catalog.h"

namespace godwit::node {
namespace {

using kv::postgres::Position;
using kv::postgres::PostgresDatabase;

struct CatalogReceipt {
  Position position;
  std::string url;
};

std::string receipt_path(const CatalogHome& home) { return home.directory + "@postgres"; }
/// Returns the directory of a local catalog that is incomplete or obsolete.
std::string scratch_path(const CatalogHome& home) { return home.directory + "@moving"; }

/// Returns the first line of a receipt. Its length is fixed, so that it can be overwritten.
std::string receipt_line(const Position& position) {
  return fmt::format("{:19} {:19} {:19}\n", position.id, position.token, position.commits);
}

Result<std::optional<CatalogReceipt>> read_receipt(const CatalogHome& home) {
  GODWIT_TRY(const auto text, read_file_if_there(home.disk, receipt_path(home), kMiB));
  if (!text) return std::nullopt;
  CatalogReceipt receipt;
  auto& [id, token, commits] = receipt.position;
  std::istringstream fields(*text);
  if (std::getline(fields >> id >> token >> commits >> std::ws, receipt.url)) return receipt;
  return fail(Error(Code::corrupted, receipt_path(home) + " cannot be parsed")
                  .with_hint("delete the file"));
}

Result<std::unique_ptr<File>> write_receipt(const CatalogHome& home,
                                            const CatalogReceipt& receipt) {
  const std::string text = receipt_line(receipt.position) + receipt.url + "\n";
  return replace_file(home.disk, receipt_path(home), as_bytes(text), Access::owner_only);
}

Result<bool> has_local_catalog(const CatalogHome& home) {
  const auto found = home.disk.stat(home.directory);
  if (found || found.error().code() == Code::not_found) return found.has_value();
  return fail(found.error());
}

Result<void> remove_tree(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  if (!error) return {};
  return fail(Code::unavailable, fmt::format("delete {}: {}", path, error.message()));
}

Result<void> rename_durably(Disk& disk, const std::string& from, const std::string& to) {
  GODWIT_CHECK(disk.rename(from, to, OnExisting::replace));
  return disk.sync_directory(to.substr(0, to.rfind('/') + 1));
}

Result<void> put_row(kv::Database& database, const std::string& key, const std::string& value) {
  kv::Batch batch;
  batch.put(key, value);
  return database.write(batch, kv::Durability::now);
}

Result<std::unique_ptr<kv::Database>> open_local(const CatalogHome& home) {
  GODWIT_TRY(auto database, kv::RocksEngine().open(home.directory, {}));
  GODWIT_CHECK(remove_tree(receipt_path(home)));  // an interrupted move may have left a receipt
  return database;
}

PostgresDatabase::Options claim_at(const CatalogHome& home, const std::string& url) {
  return {.url = url, .claim = {home.name, home.subject, home.token}};
}

/// Replaces `database` with an empty catalog, unless the catalog has just been created.
Result<void> make_empty(std::unique_ptr<PostgresDatabase>& database,
                        const PostgresDatabase::Options& options) {
  if (database->inherited().token == 0) return {};
  GODWIT_CHECK(database->drop());
  GODWIT_TRY(database, PostgresDatabase::open(options));
  return {};
}

/// Claims the catalog, compares it with the receipt, and keeps the receipt up to date.
Result<std::unique_ptr<PostgresDatabase>> open_remote(const CatalogHome& home,
                                                      const PostgresDatabase::Options& options,
                                                      LogSink& log) {
  GODWIT_TRY(auto database, PostgresDatabase::open(options));
  GODWIT_TRY(const auto self, database->get(log::kCatalogStoreKey));
  if (!self) GODWIT_CHECK(make_empty(database, options));  // a move was interrupted
  GODWIT_TRY(const auto receipt, read_receipt(home));
  const Position& found = database->inherited();
  if (receipt &&
      (found.token != receipt->position.token || found.commits < receipt->position.commits)) {
    log.write(LogLevel::warning,
              "the catalog is not as this node left it, so the store's log updates the catalog",
              {{"catalog", home.name}});
  }
  GODWIT_TRY(auto file, write_receipt(home, {database->position(), options.url}));
  // The receipt is a lower bound, so it needs no fsync, and its failure does not fail the commit.
  database->on_commit([file = std::move(file), &log](const Position& now) mutable {
    const Result<void> written = file->write_at(0, as_bytes(receipt_line(now)));
    if (written) return;
    log.write(LogLevel::warning, "cannot update the receipt of a catalog",
              {{"error", written.error().to_string()}});
  });
  return database;
}

/// Takes the catalog over. A receipt can vouch only for this node's own last tenure, so the
/// database must not lose commits. The store's log still reveals a restored database.
Result<std::unique_ptr<PostgresDatabase>> open_shared(const CatalogHome& home,
                                                      PostgresDatabase::Options options) {
  options.claim.has_lease = std::bind_front(&Tenure::is_valid, home.tenure);
  options.on_refusal = [tenure = home.tenure](const Error& /*refusal*/) { tenure->end(); };
  GODWIT_TRY(auto database, PostgresDatabase::open(options));
  GODWIT_TRY(const auto self, database->get(log::kCatalogStoreKey));
  if (!self) GODWIT_CHECK(make_empty(database, options));
  return database;
}

/// Copies all rows. The replica's own row comes last, and so marks a complete copy.
Result<void> copy_rows(kv::Database& from, kv::Database& to, const MoveProgress& progress) {
  constexpr std::size_t kRowsPerCommit = 5000;
  std::uint64_t copied = 0;
  for (kv::Range rest{.max_rows = kRowsPerCommit, .max_bytes = 4 * kMiB};;) {
    GODWIT_TRY(std::vector<kv::Row> rows, from.scan(rest));
    if (rows.empty()) break;
    rest.first = rows.back().key + '\0';
    kv::Batch batch;
    for (kv::Row& row : rows) {
      if (row.key != log::kCatalogStoreKey) batch.put(std::move(row.key), std::move(row.value));
    }
    GODWIT_CHECK(to.write(batch, kv::Durability::later));
    GODWIT_CHECK(progress(copied += rows.size()));
  }
  GODWIT_TRY(const auto self, from.get(log::kCatalogStoreKey));
  return self ? put_row(to, log::kCatalogStoreKey, *self) : Result<void>();
}

/// Fails if `destination` is a complete catalog other than a copy of `source`. The source may then
/// be the older one, as after `data_dir` was restored from before an earlier move.
Result<void> check_no_other_catalog(kv::Database& source, PostgresDatabase& destination) {
  GODWIT_TRY(const auto ours, source.get(log::kCatalogStoreKey));
  GODWIT_TRY(const auto theirs, destination.get(log::kCatalogStoreKey));
  if (!theirs || theirs == ours) return {};
  return fail(
      Error(Code::precondition_failed, "the database already has another catalog of the store")
          .with_hint(
              "delete the outdated one of the two; see the guide to catalogs in PostgreSQL"));
}

/// Returns the options for a move, which fails instead of waiting for a lost database.
PostgresDatabase::Options claim_for_move(const CatalogHome& home, const std::string& url) {
  PostgresDatabase::Options options = claim_at(home, url);
  const std::stop_source stop;
  stop.request_stop();
  options.stop = stop.get_token();
  return options;
}

/// Copies `source` to `home`, and then records the new place in `data_dir`.
Result<void> copy_to_home(kv::Database& source, const CatalogHome& home,
                          const MoveProgress& progress) {
  GODWIT_CHECK(remove_tree(scratch_path(home)));
  if (home.url.empty()) {
    GODWIT_TRY(auto copy, kv::RocksEngine().open(scratch_path(home), {}));
    GODWIT_CHECK(copy_rows(source, *copy, progress));
    copy.reset();
    GODWIT_CHECK(rename_durably(home.disk, scratch_path(home), home.directory));
    return remove_tree(receipt_path(home));
  }
  const PostgresDatabase::Options options = claim_for_move(home, home.url);
  GODWIT_TRY(auto copy, PostgresDatabase::open(options));
  GODWIT_CHECK(check_no_other_catalog(source, *copy));
  GODWIT_CHECK(make_empty(copy, options));
  GODWIT_CHECK(copy_rows(source, *copy, progress));
  GODWIT_CHECK(write_receipt(home, {copy->position(), home.url}));
  return {};
}

}  // namespace

CatalogHome home_of(World& world, const std::string& data_dir, const std::string& group,
                    const Member& member, const Hosting& hosting) {
  return {.disk = world.disk(),
          .directory = catalog_directory(data_dir, group, member.name),
          .url = member.catalog,
          .name = fmt::format("{}/{}{}", group, member.name, hosting.shard.path()),
          .subject = member.spec.to_url(),
          .token = static_cast<std::int64_t>(1 + (world.random() >> 16U)),
          .tenure = hosting.tenure};
}

Result<std::unique_ptr<kv::Database>> open_catalog(const CatalogHome& home,
                                                   const std::stop_token& stop, LogSink& log) {
  GODWIT_CHECK(check_place(home));
  if (home.url.empty()) return open_local(home);
  PostgresDatabase::Options options = claim_at(home, home.url);
  options.stop = stop;
  if (!home.tenure) return in_field("catalog", open_remote(home, options, log));
  return in_field("catalog", open_shared(home, std::move(options)));
}

Result<std::optional<std::string>> find_misplaced(const CatalogHome& home) {
  GODWIT_TRY(const bool is_local, has_local_catalog(home));
  if (is_local && home.url.empty()) return std::nullopt;
  GODWIT_TRY(const auto receipt, read_receipt(home));
  bool is_own = false;
  if (!home.url.empty()) {
    GODWIT_TRY(const auto found, in_field("catalog", PostgresDatabase::find(home.url, home.name)));
    is_own = found && receipt && found->position.id == receipt->position.id;
    if (found && !is_own && found->subject != home.subject) {
      return fail(Error(Code::invalid_argument,
                        fmt::format("the catalog '{}' in the database belongs to the store {}",
                                    home.name, found->subject))
                      .with_hint("give each installation its own database or schema"));
    }
  }
  if (is_local) return home.directory;
  if (!receipt || is_own || receipt->url == home.url) return std::nullopt;
  return receipt->url;
}

Result<void> check_place(const CatalogHome& home) {
  GODWIT_TRY(const auto elsewhere, find_misplaced(home));
  if (elsewhere) {
    return fail(
        Error(Code::invalid_argument, "the catalog is still in " + *elsewhere)
            .with_hint("run `godwit config move-catalogs`, or undo the change of `catalog`"));
  }
  return {};
}

Result<void> move_catalog(const CatalogHome& home, const MoveProgress& progress) {
  GODWIT_TRY(const bool is_local, has_local_catalog(home));
  if (is_local) {
    GODWIT_TRY(auto source, open_local(home));
    GODWIT_CHECK(copy_to_home(*source, home, progress));
    GODWIT_CHECK(rename_durably(home.disk, home.directory, scratch_path(home)));
    source.reset();
    return remove_tree(scratch_path(home));
  }
  GODWIT_TRY(const auto receipt, read_receipt(home));
  if (!receipt) return fail(Code::not_found, receipt_path(home) + " has disappeared");
  auto source = open_remote(home, claim_for_move(home, receipt->url), null_log());
  if (!source && source.error().code() == Code::unavailable) {
    return fail(std::move(source).error().with_hint(
        fmt::format("if that database is lost, delete {}", receipt_path(home))));
  }
  if (!source) return fail(std::move(source).error());
  GODWIT_CHECK(copy_to_home(**source, home, progress));
  return (*source)->drop();
}

}  // namespace godwit::node
