#pragma once

#include "library/attachment.h"
#include "library/pipe.h"

// The object operations of a ReplicatedStore. An owner runs those of node/session/objects.h, which
// copy no body. A client sends the calls of node/calls/calls.h, with its own default timeout and
// region. Reference arguments must outlive the task. `stop` cancels the task.
// Thread safety: engine thread only.
namespace godwit::library {

[[nodiscard]] Task<Receipt> put_object(Attachment& group, const std::string& key,
                                       std::string_view body, const WriteOptions& options,
                                       std::stop_token stop);
[[nodiscard]] Task<Receipt> put_from_pipe(Attachment& group, std::string key, const Pipe& pipe,
                                          std::optional<Bytes> size, const WriteOptions& options,
                                          std::stop_token stop);
[[nodiscard]] Task<Receipt> remove_object(Attachment& group, const std::string& key,
                                          const WriteOptions& options, std::stop_token stop);
[[nodiscard]] Task<Object> get_object(Attachment& group, const std::string& key,
                                      const ReadOptions& options, std::stop_token stop);
[[nodiscard]] Task<Head> head_object(Attachment& group, const std::string& key,
                                     const ReadOptions& options, std::stop_token stop);
/// Returns the first `node::kListPageSize` entries of `range`.
[[nodiscard]] Task<std::vector<ListEntry>> list_page(Attachment& group, const ListRange& range,
                                                     const ReadOptions& options,
                                                     std::stop_token stop);

}  // namespace godwit::library
