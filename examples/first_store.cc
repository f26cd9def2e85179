// Opens a replicated store over two directories, writes an object, and reads it back.
#include <cstdio>
#include <string>

#include "godwit/replicated_store.h"

int main(int argc, char** argv) {
  const std::string home = argc > 1 ? argv[1] : "/tmp/godwit-first-store";

  godwit::ReplicationConfig config;
  config.name = "backups";
  config.data_dir = home + "/data";  // the catalogs, which track pending replication
  config.primary = {.name = "sgp1", .url = "file://" + home + "/sgp1", .region = "sgp1"};
  config.targets = {{.name = "nyc3", .url = "file://" + home + "/nyc3", .region = "nyc3"}};
  config.mode = godwit::Mode::sync;  // a put returns once both stores have the object

  const auto store = godwit::ReplicatedStore::open(config);
  if (!store) {
    std::fprintf(stderr, "%s\n", store.error().to_string().c_str());
    return 1;
  }
  if (const auto written = (*store)->put("greeting", "hello from sgp1"); !written) {
    std::fprintf(stderr, "%s\n", written.error().to_string().c_str());
    return 1;
  }
  const auto object = (*store)->get("greeting", {.preference = godwit::ReadPreference::secondary});
  if (!object) {
    std::fprintf(stderr, "%s\n", object.error().to_string().c_str());
    return 1;
  }
  std::printf("%s says: %s\n", object->head.from.c_str(), object->body.c_str());
  return object->body == "hello from sgp1" ? 0 : 1;
}  // pending replication is kept in data_dir and resumes at the next open
