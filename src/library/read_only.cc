#include "library/read_only.h"

#include <algorithm>
#include <functional>

#include "library/runner.h"
#include "node/session/objects.h"

namespace godwit::library {

std::unexpected<Error> store_is_read_only() {
  return fail(Error(Code::unsupported, "the store was opened with read_only")
                  .with_hint("make this call on the machine that writes, or connect to a daemon"));
}

Result<Head> stream_object(node::ReadOnlyStore& reader, const std::string& key,
                           const ReplicatedStore::Sink& sink, const ReadOptions& options) {
  node::Handle<Body> body;
  GODWIT_TRY(Head head,
             run(reader.engine(), reader.open_body(key, options, body, Cancellable::current())));
  std::vector<std::byte> chunk(node::kChunkSize);
  const auto fill = [&] { return read_full(*body, chunk); };
  while (true) {
    GODWIT_TRY(const std::size_t size, run(reader.engine(), node::deferred(fill)));
    if (size > 0) GODWIT_CHECK(sink(std::span(chunk.data(), size)));
    if (size < chunk.size()) return head;
  }
}

Result<void> list_objects(node::ReadOnlyStore& reader, const ListRange& range,
                          const ReplicatedStore::ListSink& sink, const ReadOptions& options) {
  if (options.at_least || options.range) {
    return fail(Code::invalid_argument,
                "at_least and range apply to a single object, not to a listing");
  }
  const auto choose = [&] { return reader.order(options); };
  GODWIT_TRY(const auto order, run(reader.engine(), node::deferred(choose)));
  ListOptions keys{.prefix = range.prefix, .start_after = range.start_after};
  while (true) {
    GODWIT_TRY(const auto page, run(reader.engine(), reader.first_page(order, keys, options,
                                                                       Cancellable::current())));
    if (page.empty() || !std::ranges::all_of(page, std::cref(sink))) return {};
    keys.start_after = page.back().key;
  }
}

}  // namespace godwit::library
