// Stubs for Snappy, which RocksDB references but conda-forge does not provide as a static library.
// godwit's databases use LZ4 (src/kv/rocks_options.cc), so the stubs are never called.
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
