// Writes a row to a PostgreSQL primary and reads it back from a standby.
#include <cstdio>
#include <string>

#include "godwit/postgres.h"

int main(int argc, char** argv) {
  using godwit::postgres::Cluster;
  const std::string servers = argc > 1 ? argv[1] : "postgres://a,b,c/shop";

  const auto db = Cluster::open({.servers = {servers}});
  if (!db) {
    std::fprintf(stderr, "%s\n", db.error().to_string().c_str());
    return 1;
  }
  const auto written = (*db)->write("insert into t values ($1, $2)", {"1", "tea"});
  if (!written) {
    std::fprintf(stderr, "%s (%s)\n", written.error().to_string().c_str(),
                 std::string(to_string(written.error().outcome())).c_str());
    return 1;
  }
  const auto rows = (*db)->read("select v from t where i = $1", {"1"}, {.token = written->token});
  if (!rows || rows->size() != 1) return 1;
  std::printf("%s\n", std::string(rows->at(0, 0).value_or("")).c_str());
  return 0;
}
