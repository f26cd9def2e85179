// Writes a row to a PostgreSQL primary, reads it back from a standby, and checks the servers.
// The arguments are the servers' URLs. The database needs `create table t (i int, v text)`.
#include <chrono>
#include <exception>
#include <iostream>
#include <string>
#include <vector>

#include "godwit/postgres.h"
#include "scratch_directory.h"

namespace {

using godwit::postgres::Cluster;

// Elements: B2 B4
void write_and_read(Cluster& db) {
  const auto written = db.write("insert into t values ($1, $2)", {"1", "tea"}).value();
  // With the token, only a standby that has replayed the write serves the read.
  const auto rows =
      db.read("select v from t where i = $1", {"1"}, {.token = written.token}).value();
  expect(rows.size() == 1);
  std::cout << "Read: " << rows.at(0, 0).value_or("NULL") << '\n';
}

// Elements: B3 B5 B16
void check_servers(Cluster& db) {
  wait_until([&] { return db.is_synchronized(std::chrono::seconds(1)) && db.lag(); });
  std::cout << "The standbys are synchronized\n";
  wait_until([&] { return db.read("select pg_is_in_recovery()").value().at(0, 0) == "t"; });
  std::cout << "A standby serves the reads\n";
  for (const godwit::postgres::ServerStatus& server : db.health().servers)
    std::cout << to_string(server.role) << ": " << to_string(server.health) << '\n';
}

}  // namespace

int main(int argc, char** argv) {
  try {
    const auto db = Cluster::open({.servers = {argv + 1, argv + argc}}).value();
    write_and_read(*db);
    check_servers(*db);
    return 0;
  } catch (const std::exception& failure) {
    std::cerr << failure.what() << '\n';
    return 1;
  }
}
