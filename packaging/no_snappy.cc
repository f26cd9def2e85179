// RocksDB knows Snappy, of which conda-forge has no static library. godwit's databases are
// compressed with LZ4 (src/kv/rocks_options.cc), so a release has this in its place, and nobody
// calls it.
#include <snappy.h>

#include <cstdlib>

namespace snappy {

bool GetUncompressedLength(const char* /*in*/, size_t /*size*/, size_t* /*length*/) {
  return false;
}
size_t MaxCompressedLength(size_t /*size*/) { std::abort(); }
void RawCompress(const char* /*in*/, size_t /*size*/, char* /*out*/, size_t* /*length*/,
                 CompressionOptions /*options*/) {
  std::abort();
}
bool RawUncompress(const char* /*in*/, size_t /*size*/, char* /*out*/) { return false; }

}  // namespace snappy
