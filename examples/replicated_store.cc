// Replicates a result to three regions, and reads it back. Directories stand in for the
// buckets; a URL such as "s3://bucket?region=us-west-2" selects a real one.
#include "godwit/replicated_store.h"

#include <cstdio>
#include <string>

#include "scratch_directory.h"

namespace {

int run(const std::string& lab) {
  const std::string url = "file://" + lab;
  godwit::ReplicationConfig config;
  config.name = "results";
  config.data_dir = lab + "/data";  // godwit's own state, such as pending copies
  config.primary = {.name = "us-east-1", .url = url + "/east", .region = "us-east-1"};
  config.targets = {
      {.name = "us-west-2", .url = url + "/west", .region = "us-west-2", .priority = 1},
      {.name = "eu-west-1", .url = url + "/eu", .region = "eu-west-1", .priority = 2}};
  config.mode = godwit::Mode::semi_sync;
  config.min_sync_replicas = 1;  // a write waits for one of the two targets
  const auto store = godwit::ReplicatedStore::open(config).value();  // throws on failure

  const auto receipt = store->put("run-1", "passed");
  if (!receipt) {
    // The error gives the cause, whether to retry, and whether the write took effect anyway.
    const godwit::Error& error = receipt.error();
    std::fprintf(stderr, "%s; %s\n", error.to_string().c_str(),
                 error.outcome() == godwit::Outcome::applied ? "stored" : "maybe not stored");
    return 1;
  }

  // Prefers a target, but uses the primary unless a target is known to hold the latest write.
  const auto object = store->get("run-1", {.preference = godwit::ReadPreference::secondary});
  std::printf("Read from %s: %s\n", object.value().head.from.c_str(), object.value().body.c_str());

  const godwit::CloseReport left = store->close().value();  // waits for the remaining copy
  std::printf("Closed: %s\n", to_string(left).c_str());
  return object->body == "passed" && left.drained ? 0 : 1;
}

}  // namespace

int main() { return run_in_scratch_directory(run); }
