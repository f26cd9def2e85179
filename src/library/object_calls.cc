#include "library/object_calls.h"

#include <utility>

#include "node/session/objects.h"

namespace godwit::library {
namespace {

template <class Options>
Options with_defaults(const Attachment& group, Options options) {
  if (options.timeout <= Duration::zero()) options.timeout = group.config().call_timeout;
  if (std::same_as<Options, ReadOptions> && options.region.empty())
    options.region = group.config().region;
  return options;
}

/// Returns the streams of a write. `options` and `body`, which may be null, must outlive them.
CallStreams streams_of(const WriteOptions& options, Body* body, Bytes size, std::stop_token stop) {
  const auto take_receipt = [&options](const Context&, node::CallUpdate update) {
    if (options.receipt != nullptr && update.receipt) *options.receipt = *std::move(update.receipt);
    return node::deferred([] { return Result<void>(); });
  };
  return {.upload = body,
          .upload_size = size,
          .emit = take_receipt,
          .restart = [body] { return body == nullptr || body->rewind().has_value(); },
          .timeout = options.timeout,
          .stop = std::move(stop)};
}

Result<Receipt> with_receipt(const WriteOptions& options, Result<Receipt> written) {
  if (written && options.receipt != nullptr) *options.receipt = *written;
  return written;
}

Task<Receipt> forward_put(Attachment& group, const std::string& key, std::string_view body,
                          WriteOptions options, std::stop_token stop) {
  ViewBody bytes(as_bytes(body));
  const CallStreams streams = streams_of(options, &bytes, body.size(), stop);
  co_return with_receipt(options,
                         co_await group.call<node::calls::put>(streams, key, body.size(), options));
}

Task<Receipt> forward_remove(Attachment& group, const std::string& key, WriteOptions options,
                             std::stop_token stop) {
  const CallStreams streams = streams_of(options, nullptr, 0, stop);
  co_return with_receipt(options, co_await group.call<node::calls::remove>(streams, key, options));
}

Task<Object> forward_get(Attachment& group, const std::string& key, ReadOptions options,
                         std::stop_token stop) {
  Object object;
  CallStreams streams{.timeout = options.timeout, .stop = stop};
  streams.emit = [&object](const Context&, const node::CallUpdate& update) {
    object.body += update.data;
    return node::deferred([] { return Result<void>(); });
  };
  streams.restart = [&object] {
    object.body.clear();
    return true;
  };
  GODWIT_CO_TRY(object.head, co_await group.call<node::calls::get>(streams, key, options));
  co_return object;
}

template <auto function, class Subject>
Task<node::ValueOf<function>> call_read(Attachment& group, const Subject& subject,
                                        ReadOptions options, std::stop_token stop) {
  const CallStreams streams{.timeout = options.timeout, .stop = stop};
  co_return co_await group.call<function>(streams, subject, options);
}

}  // namespace

Task<Receipt> put_object(Attachment& group, const std::string& key, std::string_view body,
                         const WriteOptions& options, std::stop_token stop) {
  group.will_write(key);
  if (group.is_owner())
    return node::put_object(group.owner().session(), key, body, options, std::move(stop));
  return forward_put(group, key, body, with_defaults(group, options), std::move(stop));
}

Task<Receipt> put_from_pipe(Attachment& group, std::string key, const Pipe& pipe,
                            std::optional<Bytes> size, const WriteOptions& options,
                            std::stop_token stop) {
  const node::StopScope scope(group.context(), stop);
  const Context& context = scope.context();
  const std::unique_ptr<Body> body = pipe.body(
      options.timeout > Duration::zero() ? context.with_timeout(options.timeout) : context);
  // The group checks `size`, so that an owner and a client report a mismatch alike.
  const CallStreams streams = streams_of(options, body.get(), http::kUnknownSize, stop);
  co_return with_receipt(options,
                         co_await group.call<node::calls::put>(streams, key, size, options));
}

Task<Receipt> remove_object(Attachment& group, const std::string& key, const WriteOptions& options,
                            std::stop_token stop) {
  group.will_write(key);
  if (group.is_owner())
    return node::remove_object(group.owner().session(), key, options, std::move(stop));
  return forward_remove(group, key, with_defaults(group, options), std::move(stop));
}

Task<Object> get_object(Attachment& group, const std::string& key, const ReadOptions& options,
                        std::stop_token stop) {
  if (group.is_owner())
    return node::get_object(group.owner().session(), key, options, std::move(stop));
  return forward_get(group, key, with_defaults(group, options), std::move(stop));
}

Task<Head> head_object(Attachment& group, const std::string& key, const ReadOptions& options,
                       std::stop_token stop) {
  if (group.is_owner())
    return node::head_object(group.owner().session(), key, options, std::move(stop));
  return call_read<node::calls::head>(group, key, with_defaults(group, options), std::move(stop));
}

Task<std::vector<ListEntry>> list_page(Attachment& group, const ListRange& range,
                                       const ReadOptions& options, std::stop_token stop) {
  return call_read<node::calls::list>(group, range, with_defaults(group, options), std::move(stop));
}

}  // namespace godwit::library
