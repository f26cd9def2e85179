#pragma once

#include "transfer/copy.h"
#include "transfer/options.h"

namespace godwit::transfer {

enum class PairClass : std::uint8_t { same, different, metadata_only };

/// Returns true if two objects of equal size have the same content. Hashes one side against the
/// other side's ETag if possible, otherwise hashes both. Uses bounded memory.
/// Errors: any read error.
[[nodiscard]] Task<bool> same_content(const Context& context, const StorePair& stores,
                                      const ListEntry& source, const ListEntry& target);

/// Like the overload above, for two objects of equal size in one store.
[[nodiscard]] Task<bool> same_content(const Context& context, Store& store, const ObjectInfo& one,
                                      const ObjectInfo& other);

/// Compares a file with an object in a bucket: returns true if the object was uploaded with the
/// file's mtime. Costs one HEAD. Returns false if the object is missing or access is denied.
[[nodiscard]] Task<bool> same_time(const Context& context, const StorePair& stores,
                                   const ListEntry& source, const ListEntry& target);

/// Returns true if copying the source file over the target file would not change its permissions.
/// Costs two HEADs, and returns false if either fails.
[[nodiscard]] Task<bool> same_permissions(const Context& context, const StorePair& stores,
                                          const std::string& key);

/// Returns true if an object's metadata is equivalent in two stores. Ignores metadata that a store
/// cannot keep or that a plain file does not have.
[[nodiscard]] bool same_metadata(const Capabilities& source, const Capabilities& target,
                                 const Metadata& a, const Metadata& b);

/// Compares the metadata of `key` in both stores, and the content as `level` requires. Adds the
/// bytes read to `bytes_read`. Errors: any read error; `where()` names the store.
[[nodiscard]] Task<PairClass> check_objects(const Context& context, const StorePair& stores,
                                            const std::string& key, VerifyLevel level,
                                            Bytes& bytes_read);

}  // namespace godwit::transfer
