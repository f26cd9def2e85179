#pragma once

#include <string>

#include "godwit/replicated_store.h"
#include "node/interface/read_only_store.h"

// The calls of a read-only ReplicatedStore that run a sink on the application's thread.
namespace godwit::library {

/// Returns the error of each call that a read-only store does not support.
[[nodiscard]] std::unexpected<Error> store_is_read_only();

[[nodiscard]] Result<Head> stream_object(node::ReadOnlyStore& reader, const std::string& key,
                                         const ReplicatedStore::Sink& sink,
                                         const ReadOptions& options);
[[nodiscard]] Result<void> list_objects(node::ReadOnlyStore& reader, const ListRange& range,
                                        const ReplicatedStore::ListSink& sink,
                                        const ReadOptions& options);

}  // namespace godwit::library
