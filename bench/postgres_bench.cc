// Measures PostgreSQL reads with and without godwit. bench/postgres.py starts the servers.
#include <libpq-fe.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "godwit/postgres.h"

namespace {

using godwit::postgres::Cluster;
using Clock = std::chrono::steady_clock;

double ms_since(Clock::time_point begun) {
  return std::chrono::duration<double, std::milli>(Clock::now() - begun).count();
}

void print(const char* what, std::vector<double> times) {
  std::ranges::sort(times);
  const auto part = [&](double share) {
    return times[static_cast<std::size_t>(share * static_cast<double>(times.size() - 1))];
  };
  std::printf("%-34s p50 %7.3f ms   p99 %7.3f ms   max %8.3f ms", what, part(0.5), part(0.99),
              times.back());
}

/// A plain libpq connection, as most programs use.
class Bare {
 public:
  explicit Bare(const std::string& server) : connection_(PQconnectdb(server.c_str())) {
    if (PQstatus(connection_) != CONNECTION_OK) fail();
  }
  Bare(Bare&&) = delete;
  ~Bare() { PQfinish(connection_); }
  std::string run(const char* sql, const std::string& value) {
    const char* values[] = {value.c_str()};
    PGresult* result = PQexecParams(connection_, sql, 1, nullptr, values, nullptr, nullptr, 0);
    const ExecStatusType status = PQresultStatus(result);
    if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) fail();
    const std::string first = PQntuples(result) > 0 ? PQgetvalue(result, 0, 0) : "";
    PQclear(result);
    return first;
  }

 private:
  void fail() {
    std::fprintf(stderr, "%s", PQerrorMessage(connection_));
    std::exit(1);
  }
  PGconn* connection_;
};

constexpr const char* kInsert = "insert into t values ($1, 'x')";
// Not pg_is_in_recovery(): pgpool-II assumes the function writes, and sends it to the primary.
constexpr const char* kLook = "select current_setting('port') from t where i = $1";

/// Three background writers that run during a measurement.
class Others {
 public:
  explicit Others(const std::string& primary) {
    // Use a random key range, to avoid the keys of earlier runs.
    const long base = static_cast<long>(std::random_device()()) * 1'000'000'000L;
    for (const long first : {base, base + 100'000'000L, base + 200'000'000L}) {
      threads_.emplace_back([this, primary, first] {
        Bare own(primary);
        for (long i = first; !stop_; ++i) own.run(kInsert, std::to_string(i));
      });
    }
  }
  Others(Others&&) = delete;
  ~Others() {
    stop_ = true;
    for (std::thread& each : threads_) each.join();
  }

 private:
  std::atomic<bool> stop_ = false;
  std::vector<std::thread> threads_;
};

/// Measures `write` followed immediately by `look`, which returns the port of the server that
/// returned the row, or "" if the row was not found.
void read_back(const std::string& name, const std::string& primary, long first, long count,
               const std::function<void(const std::string&)>& write,
               const std::function<std::string(const std::string&)>& look) {
  std::vector<double> times;
  long stale = 0;
  long by_standbys = 0;
  for (long i = first; i < first + count; ++i) {
    const std::string key = std::to_string(i);
    write(key);
    const auto begun = Clock::now();
    const std::string found = look(key);
    times.push_back(ms_since(begun));
    stale += found.empty() ? 1 : 0;
    by_standbys += found.empty() || found == primary ? 0 : 1;
  }
  print(name.c_str(), times);
  std::printf("   stale %5.2f %%   by standbys %5.1f %%\n",
              100.0 * static_cast<double>(stale) / static_cast<double>(count),
              100.0 * static_cast<double>(by_standbys) / static_cast<double>(count));
}

template <class T>
T need(godwit::Result<T> result) {
  if (result) return *std::move(result);
  std::fprintf(stderr, "%s\n", result.error().to_string().c_str());
  std::exit(1);
}

/// `read-back COUNT PRIMARY ALL NAME=URL...`: writes to the primary and reads back through godwit,
/// then through each URL.
void compare_read_back(long count, const std::vector<std::string>& words) {
  const Others others(words[0]);
  const auto cluster = need(Cluster::open({.servers = {words[1]}}));
  std::optional<godwit::postgres::Token> token;
  const std::string port = Bare(words[0]).run("select current_setting('port') where $1 = ''", "");
  read_back(
      "godwit", port, 0, count,
      [&](const std::string& key) { token = need(cluster->write(kInsert, {key})).token; },
      [&](const std::string& key) {
        const auto rows = need(cluster->read(kLook, {key}, {.token = token}));
        return rows.size() == 0 ? std::string() : std::string(rows.at(0, 0).value_or(""));
      });
  for (std::size_t i = 2; i < words.size(); ++i) {
    const std::size_t end = words[i].find('=');
    Bare primary(words[0]);
    Bare reader(words[i].substr(end + 1));
    read_back(
        words[i].substr(0, end), port, static_cast<long>(i) * 10'000'000, count,
        [&](const std::string& key) { primary.run(kInsert, key); },
        [&](const std::string& key) { return reader.run(kLook, key); });
  }
}

/// `reads COUNT STANDBY ALL`: measures the cost of a read. The methods take turns, so that
/// background load affects all equally.
void compare_reads(long count, const std::string& standby, const std::string& all) {
  Bare bare(standby);
  const auto cluster = need(Cluster::open({.servers = {all}}));
  const auto token = need(cluster->write("select 1")).token;
  std::this_thread::sleep_for(std::chrono::seconds(1));
  const std::vector<std::pair<const char*, std::function<void()>>> ways{
      {"libpq, connection kept", [&] { bare.run(kLook, "1"); }},
      {"godwit", [&] { (void)need(cluster->read(kLook, {"1"})); }},
      {"godwit, with a token", [&] { (void)need(cluster->read(kLook, {"1"}, {.token = token})); }},
      {"libpq, a connection for each read", [&] { Bare(standby).run(kLook, "1"); }}};
  std::vector<std::vector<double>> times(ways.size());
  for (long i = 0; i < count; ++i) {
    for (std::size_t way = 0; way < ways.size(); ++way) {
      if (way == 3 && i % 20 != 0) continue;
      const auto begun = Clock::now();
      ways[way].second();
      times[way].push_back(ms_since(begun));
    }
  }
  for (std::size_t way = 0; way < ways.size(); ++way) {
    print(ways[way].first, times[way]);
    std::printf("\n");
  }
}

/// `behind PRIMARY ALL STANDBY`: measures how long a standby keeps serving reads after exceeding
/// the lag limit.
void measure_behind(const std::string& primary, const std::string& all,
                    const std::string& standby) {
  constexpr auto kBound = std::chrono::seconds(1);
  const Others others(primary);
  Bare paused(standby);
  const std::string port = paused.run("select current_setting('port') where $1 = ''", "");
  const auto cluster = need(Cluster::open({.servers = {all}, .max_lag = kBound}));
  std::this_thread::sleep_for(std::chrono::seconds(1));
  paused.run("select pg_wal_replay_pause() where $1 = ''", "");
  const auto behind = Clock::now() + kBound;
  auto last = behind;
  long changes = 0;
  bool was_in = true;
  while (Clock::now() < behind + std::chrono::seconds(2)) {
    bool is_in = false;
    for (int i = 0; i < 4; ++i) {
      const auto rows = need(cluster->read("select current_setting('port')"));
      is_in = is_in || rows.at(0, 0) == port;
    }
    if (is_in) last = Clock::now();
    changes += is_in != std::exchange(was_in, is_in) ? 1 : 0;
  }
  paused.run("select pg_wal_replay_resume() where $1 = ''", "");
  std::printf(
      "a standby beyond max_lag served reads for %.0f ms more; its eligibility changed "
      "%ld time(s)\n",
      std::chrono::duration<double, std::milli>(last - behind).count(), changes);
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() >= 4 && words[0] == "read-back") {
    compare_read_back(std::stol(words[1]), {words.begin() + 2, words.end()});
  } else if (words.size() == 4 && words[0] == "reads") {
    compare_reads(std::stol(words[1]), words[2], words[3]);
  } else if (words.size() == 4 && words[0] == "behind") {
    measure_behind(words[1], words[2], words[3]);
  } else {
    std::fprintf(stderr, "see bench/postgres.py\n");
    return 2;
  }
  return 0;
}
