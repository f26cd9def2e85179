#include "store/postgres/postgres_store.h"

#include <fmt/format.h>

#include <utility>

#include "base/checksum.h"
#include "store/driver.h"
#include "store/errors.h"
#include "store/etag.h"
#include "store/postgres/postgres_table.h"
#include "store/receive.h"

namespace godwit::table {
namespace {

constexpr std::size_t kRemoveBatchSize = 1000;

Capabilities table_capabilities() {
  Capabilities can;
  can.put_if_absent = can.put_if_match = can.get_if_match = can.remove_if_match = true;
  can.list_has_etag = can.etag_is_md5 = can.put_returns_md5 = true;
  can.list_after_write = can.list_from_anywhere = true;
  can.user_metadata = can.tags = can.keeps_modified = true;
  can.max_put_size = kLargestObject;
  can.max_removes = kRemoveBatchSize;
  return can;
}

class PostgresStore final : public Driver {
 public:
  PostgresStore(World& world, Parameters parameters, StoreIdentity identity, std::string root)
      : world_(world),
        table_(std::move(parameters)),
        identity_(std::move(identity)),
        root_(std::move(root)) {}

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }
  Multipart* multipart() override { return nullptr; }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(Row row, located(co_await find(context, key, Part::info), "head", key));
    co_return std::move(row.info);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    co_return located(co_await read(context, key, options), "get", key);
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    co_return located(co_await write(context, key, upload, options), "put", key);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& /*source*/,
                       const PutOptions& /*options*/) override {
    GODWIT_CO_CHECK(context.check());
    GODWIT_CO_CHECK(located(check_key(key), "copy", key));
    co_return located(
        Result<PutResult>(fail(Code::unsupported, "the store has no server-side copy")), "copy",
        key);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    std::vector<Result<void>> outcome(keys.size());
    std::vector<std::string> legal;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      outcome[i] = located(check_key(keys[i]), "remove", keys[i]);
      if (outcome[i]) legal.push_back(root_ + keys[i]);
    }
    if (legal.empty()) co_return outcome;
    GODWIT_CO_TRY(const bool is_removed,
                  located(co_await table_.remove(context, legal, options.if_match), "remove", {}));
    if (!is_removed) {
      outcome.front() = located(Result<void>(version_mismatch()), "remove", keys.front());
    }
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return list_table(table_, root_, options, location_of(*this, "list", options.prefix));
  }

  Task<void> flush(const Context& /*context*/) override { co_return Result<void>(); }
  Task<void> close() override {
    table_.close();
    co_return Result<void>();
  }

 private:
  Task<Row> find(const Context& context, const std::string& key, Part part) {
    GODWIT_CO_CHECK(check_key(key));
    GODWIT_CO_TRY(std::optional<Row> row, co_await table_.find(context, root_ + key, part));
    if (!row) co_return no_such_object();
    row->info.key = key;
    co_return *std::move(row);
  }

  Task<GetResult> read(const Context& context, const std::string& key, const GetOptions& options) {
    GODWIT_CO_TRY(Row row, co_await find(context, key, Part::whole));
    if (!options.if_match.empty() && options.if_match != row.info.etag)
      co_return version_mismatch();
    GODWIT_CO_TRY(const ByteRange range, resolve_range(options, row.info.size));
    if (range.size < row.body.size()) row.body = row.body.substr(range.offset, range.size);
    co_return GetResult{std::move(row.info), std::make_unique<MemoryBody>(std::move(row.body))};
  }

  Task<PutResult> write(const Context& context, const std::string& key, Upload upload,
                        const PutOptions& options) {
    GODWIT_CO_CHECK(check_key(key));
    if (upload.size > kLargestObject) {
      co_return fail(Error(Code::invalid_argument, "objects in PostgreSQL have at most 16 MiB")
                         .with_hint("keep large objects in s3:, file: or rocksdb:"));
    }
    Row row;
    GODWIT_CO_TRY(row.body, co_await read_exactly(upload));
    GODWIT_CO_CHECK(context.check());
    row.info = {.key = root_ + key,
                .size = row.body.size(),
                .etag = to_hex(md5(as_bytes(row.body))),
                .modified = options.modified.value_or(world_.wall_now()),
                .metadata = options.metadata};
    GODWIT_CO_CHECK(check_md5(options.content_etag, row.info.etag));
    const auto promised = ContentEtag::parse(options.content_etag);
    // Store the caller's multipart ETag unverified, since recomputing it needs the part sizes.
    if (promised && promised->parts > 0) row.info.etag = options.content_etag;
    GODWIT_CO_TRY(const bool is_put, co_await table_.put(context, row, options));
    if (!is_put) {
      co_return fail(Code::precondition_failed, options.condition == Condition::absent
                                                    ? "the object already exists"
                                                    : "the object has changed or was deleted");
    }
    co_return PutResult{std::move(row.info.etag)};
  }

  World& world_;
  Table table_;
  StoreIdentity identity_;
  std::string root_;
  Capabilities capabilities_ = table_capabilities();
};

const std::vector<OptionInfo> kOptions = {
    {.name = "sslmode",
     .help = "whether the connection is encrypted, and the server's certificate checked",
     .fallback = "",
     .choices = {"prefer", "disable", "require", "verify-ca", "verify-full"}}};

Result<Parameters> parameters_of(const StoreSpec& spec) {
  const OptionReader options(spec, kOptions);
  GODWIT_CHECK(options.check());
  GODWIT_TRY(const std::string sslmode, options.choice("sslmode"));
  Parameters parameters{{"application_name", "godwit"}, {"client_encoding", "UTF8"},
                        {"connect_timeout", "5"},       {"dbname", "postgresql://" + spec.name},
                        {"sslmode", sslmode},           {"target_session_attrs", "read-write"}};
  const std::string* const password = options.secret("password");
  if (password != nullptr && !password->empty()) parameters["password"] = *password;
  return parameters;
}

}  // namespace

SchemeInfo postgres_scheme() {
  const auto open = [](World& world, const StoreSpec& spec) -> Result<std::unique_ptr<Store>> {
    GODWIT_TRY(Parameters parameters, parameters_of(spec));
    // The user name is not part of the location: all users see the same objects.
    const std::string service = "postgres://" + spec.name.substr(spec.name.find('@') + 1);
    StoreIdentity identity{.scheme = "postgres",
                           .url = StoreSpec{spec.scheme, spec.name, spec.prefix, {}, {}}.to_url(),
                           .service = service,
                           .location = fmt::format("{}/{}", service, spec.prefix)};
    return std::make_unique<PostgresStore>(world, std::move(parameters), std::move(identity),
                                           spec.prefix);
  };
  return {.scheme = "postgres",
          .url = "postgres://USER@HOST:PORT/DATABASE/PREFIX",
          .description = "Small objects, up to 16 MiB, in a table of a PostgreSQL database.",
          .options = kOptions,
          .notes =
              "The table `godwit_objects` is created if missing. The password is the "
              "`password` of the store in `godwit.toml`, or comes from psql's sources: "
              "`PGPASSWORD`, `~/.pgpass`. Several servers may be named, "
              "`HOST1:PORT,HOST2:PORT`: godwit uses the writable server.",
          .open = open};
}

}  // namespace godwit::table
