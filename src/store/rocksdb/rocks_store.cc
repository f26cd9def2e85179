#include "store/rocksdb/rocks_store.h"

#include <fmt/format.h>

#include <utility>

#include "store/driver.h"
#include "store/errors.h"
#include "store/etag.h"
#include "store/receive.h"
#include "store/rocksdb/commits.h"
#include "store/rocksdb/rocks_body.h"
#include "store/rocksdb/rocks_listing.h"
#include "store/rocksdb/rocks_multipart.h"
#include "store/traffic.h"

namespace godwit::rocks {
namespace {

constexpr std::size_t kRemoveBatchSize = 1000;

ObjectInfo info_of(const std::string& key, const Header& header) {
  return {.key = key,
          .size = header.size,
          .etag = header.etag,
          .modified = header.modified,
          .metadata = header.metadata};
}

class RocksStore final : public Driver, public MountPoint {
 public:
  RocksStore(World& world, std::shared_ptr<rocks::DatabaseDir> directory, const StoreSpec& spec)
      : access_(world, std::move(directory)),
        root_(spec.prefix),
        identity_{.scheme = "rocksdb",
                  .url = StoreSpec{spec.scheme, spec.name, spec.prefix, {}, {}}.to_url(),
                  .service = "rocksdb",
                  .location = fmt::format("rocksdb:{}//{}", spec.name, spec.prefix)},
        flushes_(spec.options.contains("fsync") && spec.options.at("fsync") == "batch"),
        commits_(access_),
        multipart_(*this, access_, root_) {
    capabilities_.put_if_absent = capabilities_.put_if_match = capabilities_.get_if_match = true;
    capabilities_.remove_if_match = true;
    capabilities_.list_has_etag = true;
    capabilities_.no_late_writes = true;
    // MD5-style ETags are trustworthy: they come from the writer or from hashing the body.
    capabilities_.etag_is_md5 = true;
    capabilities_.list_after_write = capabilities_.list_from_anywhere = true;
    capabilities_.user_metadata = capabilities_.tags = true;
    capabilities_.server_side_copy = capabilities_.multipart = capabilities_.s3_uploads = true;
    capabilities_.keeps_modified = true;
    capabilities_.max_removes = kRemoveBatchSize;
  }

  const StoreIdentity& identity() const override { return identity_; }
  const Capabilities& capabilities() const override { return capabilities_; }
  Multipart* multipart() override { return &multipart_; }
  MountPoint* mount_point() override { return this; }

  Task<std::string> name(const Context& context) override {
    GODWIT_CO_CHECK(located(context.check(), "check", {}));
    auto work = [directory = access_.directory()] { return directory->name_of_store(); };
    const BlockingCall call{.traffic = Traffic::health_checks};
    co_return located(co_await access_.threads().run(context, call, std::move(work)), "check", {});
  }
  void bind(std::string name) override { access_.directory()->bind(std::move(name)); }

  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_CHECK(check_call(context, "head", key));
    auto work = [key = root_ + key](const std::shared_ptr<Tables>& tables) {
      return tables->objects.find(key);
    };
    GODWIT_CO_TRY(
        const Header header,
        located(co_await access_.run(context, reading_of(key), std::move(work)), "head", key));
    co_return info_of(key, header);
  }

  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "get", key));
    auto work = [key = root_ + key](const std::shared_ptr<Tables>& tables) {
      return open_object(tables, key);
    };
    GODWIT_CO_TRY(
        OpenObject object,
        located(co_await access_.run(context, reading_of(key), std::move(work)), "get", key));
    if (!options.if_match.empty() && options.if_match != object.header.etag) {
      co_return located<GetResult>(version_mismatch(), "get", key);
    }
    GODWIT_CO_TRY(const ByteRange range,
                  located(resolve_range(options, object.header.size), "get", key));
    GetResult result;
    result.info = info_of(key, object.header);
    result.body = make_body(access_, std::move(object), range, location_of(*this, "get", key));
    co_return result;
  }

  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "put", key));
    co_return located(co_await store(context, key, upload, options, space_use_of(key)), "put", key);
  }

  Task<PutResult> copy(const Context& context, const std::string& key, const CopySource& source,
                       const PutOptions& options) override {
    GODWIT_CO_CHECK(check_call(context, "copy", key));
    auto* from = dynamic_cast<RocksStore*>(&source.store->driver());
    if (from == nullptr) {
      co_return fail(Error(Code::unsupported, "the source is not a rocksdb: store")
                         .at(location_of(*this, "copy", key)));
    }
    // The delete of a version copies the previous version to the key.
    const SpaceUse use = std::max(space_use_of(key), space_use_of(source.key));
    if (from->access_.directory() == access_.directory()) {
      GODWIT_CO_CHECK(from->check_call(context, "copy", source.key));
      Put put{
          .key = root_ + key, .options = options, .defaults = access_.defaults(), .source = source};
      put.source->key.insert(0, from->root_);
      const auto no_body = std::make_shared<ReceivedBody>();
      co_return located(co_await commit(context, key, std::move(put), no_body, use), "copy", key);
    }
    const GetOptions wanted{.if_match = source.if_match};
    GODWIT_CO_TRY(const GetResult got, co_await from->get(context, source.key, wanted));
    PutOptions kept = options;
    if (source.metadata == MetadataFrom::source) {
      kept.metadata = got.info.metadata;
      kept.modified = got.info.modified;
    }
    // The content is identical, so the source's content ETag remains valid.
    if (kept.content_etag.empty() && ContentEtag::parse(got.info.etag)) {
      kept.content_etag = got.info.etag;
    }
    const Upload upload{got.body.get(), got.info.size};
    co_return located(co_await store(context, key, upload, kept, use), "copy", key);
  }

  Task<std::vector<Result<void>>> remove(const Context& context, std::span<const std::string> keys,
                                         const RemoveOptions& options) override {
    GODWIT_CO_CHECK(located(context.check(), "remove", {}));
    std::vector<Result<void>> outcome(keys.size());
    std::vector<std::string> legal;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      outcome[i] = located(check_key(keys[i]), "remove", keys[i]);
      if (outcome[i]) legal.push_back(root_ + keys[i]);
    }
    auto work = [legal = std::move(legal), options](const std::shared_ptr<Tables>& tables) {
      return tables->objects.remove(legal, options);
    };
    const BlockingCall call{.traffic = Traffic::writes,
                            .names = {keys.begin(), keys.end()},
                            .if_abandoned = Outcome::unknown};
    Result<void> removed = co_await access_.run(context, call, std::move(work));
    if (!removed && removed.error().code() == Code::precondition_failed) {
      outcome.front() = located(std::move(removed), "remove", keys.front());
      co_return outcome;
    }
    GODWIT_CO_CHECK(located(std::move(removed), "remove", {}));
    co_return outcome;
  }

  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return list_objects(access_, root_, options, location_of(*this, "list", options.prefix));
  }

  Task<void> flush(const Context&) override {
    if (!flushes_) co_return Result<void>();
    auto work = [](const std::shared_ptr<Tables>& tables) {
      return tables->database->write({}, kv::Durability::now);
    };
    const Context endless(access_.world());  // a cancelled run flushes too
    const BlockingCall call{.traffic = Traffic::writes};
    co_return located(co_await access_.run(endless, call, std::move(work)), "flush", {});
  }

  Task<void> close() override {
    co_await commits_.join();
    co_return co_await access_.close();
  }

 private:
  Task<PutResult> store(const Context& context, const std::string& key, Upload upload,
                        const PutOptions& options, SpaceUse use) {
    HashedUpload hashed(context.world(), upload, options);
    GODWIT_CO_TRY(auto body, co_await access_.receive(context, hashed.upload(), use));
    Put put{.key = root_ + key, .options = options, .defaults = access_.defaults()};
    put.options.content_etag = co_await hashed.md5_or(options.content_etag);
    co_return co_await commit(context, key, std::move(put), std::move(body), use);
  }

  Task<PutResult> commit(const Context& context, const std::string& key, Put put,
                         std::shared_ptr<ReceivedBody> body, SpaceUse use) {
    auto stored = co_await commits_.put(context, key, std::move(put), std::move(body), use);
    if (stored) co_return stored;
    co_return fail(co_await access_.reclaim_if_full(std::move(stored).error()));
  }

  TableAccess access_;
  std::string root_;  // prefix of this store's keys in the database
  StoreIdentity identity_;
  bool flushes_;
  Commits commits_;
  RocksMultipart multipart_;
  Capabilities capabilities_;
};

const std::vector<OptionInfo> kOptions = {
    {.name = "fsync",
     .help = "when data is synced to disk: `always` before a put returns, `batch` at the end "
             "of a run, `never`",
     .fallback = "always (batch in sync, copy, verify and repair)",
     .choices = {"always", "batch", "never"}},
    {.name = "memory",
     .help = "approximate total size of the write buffers and the cache",
     .fallback = "64MiB",
     .choices = {}},
    {.name = "missing",
     .help = "`empty` creates the store if it does not exist",
     .fallback = "error (empty for a target)",
     .choices = {"error", "empty"}}};

Result<DatabaseDirOptions> read_options(const StoreSpec& spec) {
  const OptionReader options(spec, kOptions);
  DatabaseDirOptions directory;
  directory.directory = spec.name;
  GODWIT_TRY(const std::string fsync, options.choice("fsync"));
  GODWIT_TRY(const std::string missing, options.choice("missing"));
  GODWIT_TRY(directory.database.memory, parse_bytes(options.text("memory").value_or("64MiB")));
  directory.durability = fsync == "always" ? kv::Durability::now : kv::Durability::later;
  directory.missing = missing == "empty" ? OnMissing::empty : OnMissing::error;
  return directory;
}

/// The open databases, by directory.
using OpenDirectories = std::map<std::string, std::weak_ptr<DatabaseDir>>;

}  // namespace

SchemeInfo rocksdb_scheme(kv::Engine& engine) {
  const auto open = [&engine, directories = std::make_shared<OpenDirectories>()](
                        World& world, const StoreSpec& spec) -> Result<std::unique_ptr<Store>> {
    GODWIT_TRY(DatabaseDirOptions options, read_options(spec));
    if (spec.keeps_reserve) options.reserve = std::make_shared<DiskReserve>(world, spec.name);
    std::weak_ptr<DatabaseDir>& cached = (*directories)[spec.name];
    std::shared_ptr<DatabaseDir> directory = cached.lock();
    if (!directory) directory = std::make_shared<DatabaseDir>(engine, world.disk(), options);
    cached = directory;
    return std::make_unique<RocksStore>(world, std::move(directory), spec);
  };
  return {.scheme = "rocksdb",
          .url = "rocksdb:///DIR//PREFIX",
          .description = "An embedded database in a local directory.",
          .options = kOptions,
          .notes = "The text after `//` is a prefix for all keys of the store.",
          .open = open};
}

}  // namespace godwit::rocks
