#include "store/redis/redis_store.h"

#include <fmt/format.h>

#include <utility>

#include "base/integer.h"
#include "base/packing.h"
#include "store/packed_metadata.h"
#include "store/redis/redis_session.h"
#include "store/table/connections.h"
#include "store/table/table.h"

namespace godwit::table::redis {
namespace {

using table::Part;
using table::Row;
using Texts = std::vector<std::string>;

/// The sorted set of all keys, and the name prefix of each object's hash. The braces are a hash tag
/// that keeps all objects in one cluster slot.
const std::string kIndex = "{godwit}";

std::string hash_of(const std::string& key) { return kIndex + "/" + key; }

/// Lua script for a put. KEYS: key index, object hash. ARGV: key, condition, ETag, fields, values.
constexpr const char* kPut = R"(
local old = redis.call('HGET', KEYS[2], 'etag')
if ARGV[2] == 'absent' and old then return 0 end
if ARGV[2] == 'matches' and old ~= ARGV[3] then return 0 end
redis.call('HSET', KEYS[2], unpack(ARGV, 4))
redis.call('ZADD', KEYS[1], 0, ARGV[1])
return 1)";

/// Lua script for a delete. KEYS: key index, object hashes. ARGV: expected ETag, object keys.
constexpr const char* kRemove = R"(
local old = ARGV[1] ~= '' and redis.call('HGET', KEYS[2], 'etag')
if old and old ~= ARGV[1] then return 0 end
for i = 2, #KEYS do
  redis.call('DEL', KEYS[i])
  redis.call('ZREM', KEYS[1], ARGV[i])
end
return 1)";

/// Lua script for a listing page. KEYS: key index. ARGV: first key, end key, maximum count.
constexpr const char* kScan = R"(
local rows = {}
for _, key in ipairs(redis.call('ZRANGEBYLEX', KEYS[1], ARGV[1], ARGV[2], 'LIMIT', 0, ARGV[3])) do
  local row = redis.call('HMGET', KEYS[1] .. '/' .. key, 'etag', 'size', 'modified')
  rows[#rows + 1] = {key, row[1], row[2], row[3]}
end
return rows)";

/// Returns the reply's string, or "" for nil.
std::string text_of(const redisReply& reply) {
  return reply.type == REDIS_REPLY_STRING ? std::string(reply.str, reply.len) : std::string();
}

std::int64_t number_of(const redisReply& reply) {
  return parse_integer<std::int64_t>(text_of(reply)).value_or(0);
}

WallTime time_of(const redisReply& reply) { return WallTime(Duration(number_of(reply))); }

const char* name_of(Condition condition) {
  if (condition == Condition::absent) return "absent";
  return condition == Condition::matches ? "matches" : "none";
}

class RedisTable final : public table::Table {
 public:
  explicit RedisTable(Server server) : server_(std::move(server)) {}

  Task<std::optional<Row>> find(const Context& context, const std::string& key,
                                Part part) override {
    Texts command = {"HMGET", hash_of(key), "etag", "size", "modified", "metadata"};
    if (part == Part::whole) command.emplace_back("body");
    GODWIT_CO_TRY(const Reply reply, co_await run(context, command));
    const std::span fields(reply->element, reply->elements);
    if (fields.size() + 2 != command.size() || fields[0]->type == REDIS_REPLY_NIL) {
      co_return std::optional<Row>();
    }
    Row row{.info = {.key = key,
                     .size = static_cast<Bytes>(number_of(*fields[1])),
                     .etag = text_of(*fields[0]),
                     .modified = time_of(*fields[2])},
            .body = part == Part::whole ? text_of(*fields[4]) : std::string()};
    const std::string packed = text_of(*fields[3]);
    Unpacker metadata(packed);
    row.info.metadata = unpack_metadata(metadata);
    co_return std::optional(std::move(row));
  }

  Task<bool> put(const Context& context, const Row& row, const PutOptions& options) override {
    Packer metadata;
    pack(metadata, row.info.metadata);
    const std::string& key = row.info.key;
    const std::string modified = std::to_string(row.info.modified.time_since_epoch().count());
    const Texts command = {"EVAL",
                           kPut,
                           "2",
                           kIndex,
                           hash_of(key),
                           key,
                           name_of(options.condition),
                           options.etag,
                           "body",
                           row.body,
                           "etag",
                           row.info.etag,
                           "size",
                           std::to_string(row.info.size),
                           "modified",
                           modified,
                           "metadata",
                           metadata.take()};
    GODWIT_CO_TRY(const Reply reply, co_await run(context, command));
    co_return reply->integer == 1;
  }

  Task<bool> remove(const Context& context, std::span<const std::string> keys,
                    const std::string& etag) override {
    Texts command = {"EVAL", kRemove, std::to_string(keys.size() + 1), kIndex};
    for (const std::string& key : keys) command.push_back(hash_of(key));
    command.push_back(etag);
    command.insert(command.end(), keys.begin(), keys.end());
    GODWIT_CO_TRY(const Reply reply, co_await run(context, command));
    co_return reply->integer == 1;
  }

  Task<std::vector<ListEntry>> scan(const Context& context, const table::KeyRange& range) override {
    const Texts command = {"EVAL",
                           kScan,
                           "1",
                           kIndex,
                           "[" + range.first,
                           range.end.empty() ? "+" : "(" + range.end,
                           std::to_string(range.limit)};
    GODWIT_CO_TRY(const Reply reply, co_await run(context, command));
    std::vector<ListEntry> entries;
    for (const redisReply* const row : std::span(reply->element, reply->elements)) {
      const std::span fields(row->element, row->elements);
      entries.push_back({.key = text_of(*fields[0]),
                         .size = static_cast<Bytes>(number_of(*fields[2])),
                         .etag = text_of(*fields[1]),
                         .modified = time_of(*fields[3])});
    }
    co_return entries;
  }

  void close() override { sessions_.close(); }

 private:
  Task<Reply> run(const Context& context, const Texts& command) {
    const Context timed = context.with_timeout(table::kCallTimeout);
    GODWIT_CO_TRY(const auto lease, co_await sessions_.take(timed, server_));
    const std::vector<std::string_view> words(command.begin(), command.end());
    co_return co_await lease.connection->run(timed, words);
  }

  Server server_;
  table::Connections<Session> sessions_;
};

/// Parses "USER@HOST:PORT/DATABASE".
Result<Server> server_of(std::string_view name) {
  Server server;
  const std::size_t slash = name.rfind('/');
  server.database = name.substr(slash + 1);
  name = name.substr(0, slash);
  if (const std::size_t at = name.find('@'); at != std::string_view::npos) {
    server.user = name.substr(0, at);
    name.remove_prefix(at + 1);
  }
  const std::size_t colon = name.rfind(':');
  const bool has_port = colon != std::string_view::npos && !name.ends_with(']');
  server.host = name.substr(0, has_port ? colon : name.size());
  if (server.host.starts_with('[')) server.host = server.host.substr(1, server.host.size() - 2);
  if (!has_port) return server;
  const std::string_view port = name.substr(colon + 1);
  server.port = parse_integer<std::uint16_t>(port).value_or(0);
  if (server.port > 0) return server;
  return fail(Code::invalid_argument, fmt::format("'{}' is not a valid port", port));
}

}  // namespace

SchemeInfo redis_scheme() {
  const auto open = [](World& world, const StoreSpec& spec) -> Result<std::unique_ptr<Store>> {
    GODWIT_TRY(Server server, server_of(spec.name));
    const auto password = spec.secrets.find("password");
    server.password = password != spec.secrets.end() && !password->second.empty()
                          ? password->second
                          : world.environment("REDISCLI_AUTH").value_or("");
    const std::string service =
        fmt::format("redis://{}:{}/{}", server.host, server.port, server.database);
    StoreIdentity identity{.scheme = "redis",
                           .url = StoreSpec{spec.scheme, spec.name, spec.prefix, {}, {}}.to_url(),
                           .service = service,
                           .location = fmt::format("{}/{}", service, spec.prefix)};
    return table::make_table_store(world, std::make_unique<RedisTable>(std::move(server)),
                                   std::move(identity), spec.prefix);
  };
  return {.scheme = "redis",
          .url = "redis://HOST:PORT/DATABASE/PREFIX",
          .description = "Small objects, up to 16 MiB, in a Redis or Valkey server.",
          .options = {},
          .notes =
              "The password is `password` of the store in `godwit.toml`, or `REDISCLI_AUTH`; "
              "a user is named as in `redis://USER@HOST`. A write is as durable as the server "
              "makes it: set `appendonly yes` and `appendfsync always`. A server that evicts "
              "objects is refused.",
          .open = open};
}

}  // namespace godwit::table::redis
