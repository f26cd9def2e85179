#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <sstream>

#include "base/text.h"
#include "cli/app.h"
#include "cli/common/exit_code.h"
#include "cli/common/standard_streams.h"
#include "cli/config.h"
#include "cli/locations.h"
#include "cli/output.h"
#include "cli/progress_line.h"
#include "http/client.h"
#include "kv/rocks_engine.h"
#include "store/coding/coding_spec.h"
#include "store/schemes/schemes.h"
#include "support/fake_world.h"
#include "support/run_task.h"
#include "world/real/real_world.h"

namespace godwit::cli {
namespace {

using namespace std::chrono_literals;

TEST(Locations, prefix_selects_the_keys_under_it) {
  const Config config;
  EXPECT_EQ(parse_location("s3://b/logs", LocationKind::tree, config, "/w")->spec.prefix, "logs/");
  EXPECT_EQ(parse_location("s3://b", LocationKind::tree, config, "/w")->spec.prefix, "");
  EXPECT_EQ(parse_location("x/y", LocationKind::tree, config, "/w")->spec.prefix, "/w/x/y");
}

TEST(Locations, an_object_has_a_key) {
  const Config config;
  EXPECT_EQ(parse_location("s3://b/p/q", LocationKind::object, config, "/w")->key, "p/q");
  const Location file = parse_location("x/y", LocationKind::object, config, "/w").value();
  EXPECT_EQ(file.key, "y");
  EXPECT_EQ(file.spec.prefix, "/w/x");
  EXPECT_FALSE(parse_location("s3://b", LocationKind::object, config, "/w"));
}

TEST(Locations, a_destination_that_ends_in_a_slash_keeps_the_name) {
  const Config config;
  EXPECT_EQ(parse_destination("s3://b/d/?region=x", "f", config, "/w")->key, "d/f");
  EXPECT_EQ(parse_destination("s3://b", "f", config, "/w")->key, "f");
  EXPECT_EQ(parse_destination("s3://b/g", "f", config, "/w")->key, "g");
  EXPECT_EQ(parse_destination("d/", "f", config, "/w")->spec.prefix, "/w/d");
}

TEST(Locations, options_are_allowed_only_in_urls) {
  Config config;
  config.remotes["prod"] = parse_store_url("s3://b", "/").value();
  EXPECT_EQ(parse_location("s3://b/a%20b?region=x", LocationKind::object, config, "/w")->key,
            "a%20b");
  EXPECT_EQ(parse_destination("file:///d/?fsync=never", "f", config, "/w")->spec.prefix, "/d");
  // Only URLs take options. Reject them after a path, or encryption would silently stay off.
  for (const std::string folder : {"prod:", "d/", "./"}) {
    for (const std::string key : {"a?encryption_key_file=k", "a?encryption_key_file", "?sse=x"}) {
      const auto refused = parse_location(folder + key, LocationKind::tree, config, "/w");
      EXPECT_EQ(refused.error().code(), Code::invalid_argument) << folder << key;
      EXPECT_EQ(parse_location(folder + key + "?", LocationKind::object, config, "/w")->key, key);
    }
    EXPECT_EQ(parse_location(folder + "what?.txt", LocationKind::object, config, "/w")->key,
              "what?.txt");
  }
  EXPECT_EQ(parse_destination("d?fsync=x/?", "f", config, "/w")->spec.prefix, "/w/d?fsync=x");
}

TEST(Locations, every_option_is_recognized_after_a_key) {
  RealWorld world;
  const auto client = http::make_client(world, {});
  kv::RocksEngine engine;
  StoreRegistry registry;
  add_schemes(registry, *client, engine);
  std::vector<OptionInfo> options = coding::coding_options();
  for (const SchemeInfo& store : registry.schemes()) {
    options.insert(options.end(), store.options.begin(), store.options.end());
  }
  for (const OptionInfo& option : options) {
    const StoreSpec spec = parse_store_url("s3://b/k?" + option.name + "=v", "/").value();
    EXPECT_EQ(spec.options, (std::map<std::string, std::string>{{option.name, "v"}}));
  }
}

TEST(Locations, file_name_with_a_colon_gets_a_hint) {
  const auto unknown = parse_location("db-12:30.sql", LocationKind::object, Config(), "/w");
  EXPECT_NE(unknown.error().to_string().find("'./db-12:30.sql'"), std::string::npos);
  EXPECT_EQ(parse_location("./db-12:30.sql", LocationKind::object, Config(), "/w")->key,
            "db-12:30.sql");
}

TEST(Locations, resolves_remotes_and_suggests_the_nearest_name) {
  Config config;
  config.remotes["prod"] = parse_store_url("s3://b/base", "/").value();
  config.remotes["rc"].scheme = "s3";
  EXPECT_EQ(parse_location("prod:x", LocationKind::tree, config, "/w")->spec.prefix, "base/x/");
  EXPECT_EQ(parse_location("rc:bucket/x", LocationKind::tree, config, "/w")->spec.name, "bucket");
  EXPECT_FALSE(parse_location("rc:", LocationKind::tree, config, "/w"));
  const auto unknown = parse_location("prd:x", LocationKind::tree, config, "/w");
  EXPECT_NE(unknown.error().to_string().find("did you mean 'prod'?"), std::string::npos);
}

TEST(Config, loads_the_named_file_or_the_first_existing_file) {
  test::FakeWorld world;
  std::filesystem::create_directories(world.path(".config/godwit"));
  std::filesystem::create_directory(world.path("here"));
  world.write(".config/godwit/godwit.toml", "[stores.home]\nurl = \"s3://bucket\"\n");
  EXPECT_TRUE(load_config(world, "", world.path("here"))->remotes.contains("home"));
  world.write("here/godwit.toml", "[stores.here]\nurl = \"s3://bucket\"\n");
  EXPECT_TRUE(load_config(world, "", world.path("here"))->remotes.contains("here"));
  world.variables["GODWIT_CONFIG"] = world.path(".config/godwit/godwit.toml");
  EXPECT_TRUE(load_config(world, "", world.path("here"))->remotes.contains("home"));
  EXPECT_TRUE(load_config(world, world.path("here/godwit.toml"), "/")->remotes.contains("here"));
  EXPECT_FALSE(load_config(world, "/nonexistent", "/"));
}

TEST(Config, derives_the_api_url_from_listen) {
  test::FakeWorld world;
  const auto api = [&world](const std::string& text) {
    world.write("godwit.toml", text);
    const auto config = load_config(world, world.path("godwit.toml"), "/");
    return config ? config->api : config.error().to_string();
  };
  EXPECT_EQ(api(""), "http://127.0.0.1:7070");
  EXPECT_EQ(api("[api]\nlisten = \"10.0.0.1:8080\"\n"), "http://10.0.0.1:8080");
  EXPECT_EQ(api("[api]\nlisten = \"0.0.0.0:8080\"\n"), "http://127.0.0.1:8080");
  EXPECT_EQ(api("[api]\nlisten = \"[::]:8080\"\n"), "http://[::1]:8080");
}

TEST(Config, reads_s3_and_local_rclone_remotes_only) {
  const auto remotes = parse_rclone(
      "[a]\ntype = s3\nendpoint = h:1\nregion = r\naccess_key_id = K\n"
      "secret_access_key = S\n[b]\ntype = drive\n[c]\ntype=local\n",
      "f");
  ASSERT_TRUE(remotes);
  EXPECT_EQ(remotes->at("a")->options.at("endpoint"), "https://h:1");
  EXPECT_EQ(remotes->at("a")->secrets.at("secret_key"), "S");
  EXPECT_EQ(remotes->at("a")->to_url().find('S'), std::string::npos);
  EXPECT_FALSE(remotes->at("b"));
  EXPECT_EQ(remotes->at("c")->scheme, "file");
}

TEST(Config, bad_rclone_config_fails_only_its_own_remotes) {
  test::FakeWorld world;
  const auto error_of = [&world](const std::string& rclone, const std::string& location) {
    world.write("rclone.conf", rclone);
    world.variables["RCLONE_CONFIG"] = world.path("rclone.conf");
    const Config config = load_config(world, "", "/").value();
    EXPECT_TRUE(parse_location("s3://b", LocationKind::tree, config, "/"));
    return parse_location(location, LocationKind::tree, config, "/").error().to_string();
  };
  const std::string encrypted = "# Encrypted rclone configuration File\n\nRCLONE_ENCRYPT_V0:\nx1/=";
  EXPECT_NE(error_of(encrypted, "mine:b").find("rclone.conf is encrypted"), std::string::npos);
  EXPECT_NE(error_of("no setting", "mine:b").find("'no setting'"), std::string::npos);
  const std::string crypt = "[safe]\ntype = crypt\nremote = mine:b\n";
  EXPECT_NE(error_of(crypt, "safe:x").find("'safe' is of type 'crypt'"), std::string::npos);
}

TEST(Output, unprintable_keys_are_escaped) {
  EXPECT_EQ(escape_key("a b/\xc3\xbc"), "a b/\xc3\xbc");
  EXPECT_EQ(escape_key("a\nb"), "a\\nb");
  EXPECT_EQ(escape_key("a\x1b[2J"), "a\\u001b[2J");
  EXPECT_EQ(escape_key("mode = \"sync\"\n"), "mode = \"sync\"\\n") << "quotes are not escaped";
  EXPECT_EQ(escape_key("a\\b"), "a\\b");
  EXPECT_EQ(escape_key("a\\b\n"), "a\\\\b\\n");
}

TEST(Progress, shows_a_bar_only_once_the_total_is_known_and_fits_the_line) {
  transfer::Progress progress;
  progress.total = 10;
  progress.replicated = 5;
  progress.bytes = 50;
  progress.bytes_queued = 100;
  EXPECT_EQ(progress_text(progress, 1s, 200), "5/10+ objects, 50 B, 50 B/s, 5 obj/s");
  progress.listing_done = true;
  progress.failed = 1;
  EXPECT_EQ(progress_text(progress, 1s, 200),
            "[##########..........] 6/10 objects, 50 B, 50 B/s, 6 obj/s, ETA 1.0s, 1 FAILED");
  EXPECT_EQ(progress_text(progress, 1s, 30).size(), 30);
}

/// The exit code and the output of a command.
struct RunResult {
  int code;
  std::string out;
  std::string err;
};

/// If `out` is set, it receives the command's standard output.
RunResult run(const std::vector<std::string>& arguments, std::streambuf* in = nullptr,
              std::streambuf* out = nullptr) {
  std::stringbuf empty;
  std::stringbuf printed;
  std::istream input(in != nullptr ? in : &empty);
  std::ostream output(out != nullptr ? out : &printed);
  std::ostringstream err;
  const Streams streams{
      .in = input, .out = output, .err = err, .working_directory = "/nonexistent"};
  const int code = run_app(arguments, streams);
  return {code, printed.str(), err.str()};
}

/// Expects a command to exit with `code` and to print an error that contains `text`.
void expect_error(const std::vector<std::string>& arguments, int code, const std::string& text) {
  const RunResult result = run(arguments);
  EXPECT_EQ(result.code, code) << testing::PrintToString(arguments);
  EXPECT_TRUE(result.err.contains(text)) << result.err << " lacks: " << text;
}

TEST(App, usage_errors_are_one_line_and_exit_2) {
  for (const std::vector<std::string>& arguments : {std::vector<std::string>{"snyc"},
                                                    {"sync"},
                                                    {"sync", "--delet", "a", "b"},
                                                    {"sync", "--order", "x", "a", "b"},
                                                    {"sync", "--min-age", "5", "a", "b"},
                                                    {"sync", "--bandwidth", "x", "a", "b"},
                                                    {"sync", "--exclude", "[", "a", "b"},
                                                    {"ls", "s4://b"},
                                                    {"ls", "s3://b?x=y"},
                                                    {"sync", "memory:a", "memory:a"}}) {
    const RunResult result = run(arguments);
    EXPECT_EQ(result.code, kUsage) << arguments[0] << result.err;
    EXPECT_EQ(std::ranges::count(result.err, '\n'), 1) << result.err;
    EXPECT_TRUE(result.err.starts_with("godwit: ")) << result.err;
  }
}

TEST(App, help_and_version_exit_0) {
  EXPECT_EQ(run({"--help"}).code, kDone);
  EXPECT_EQ(run({"sync", "--help"}).code, kDone);
  EXPECT_TRUE(run({"--version"}).out.starts_with("godwit "));
}

TEST(App, help_fits_one_screen_and_lists_all_24_commands_with_serve_first) {
  const std::string help = run({"--help"}).out;
  EXPECT_LE(std::ranges::count(help, '\n'), 40);
  std::vector<std::string> listed;
  for (const std::string_view line : split(help, '\n')) {
    EXPECT_LE(line.size(), 100) << line;
    if (line.starts_with("  ")) listed.emplace_back(line.substr(2, line.find(' ', 2) - 2));
  }
  ASSERT_EQ(listed.size(), 24);
  EXPECT_EQ(listed.front(), "serve");
  EXPECT_EQ(std::ranges::count(run({"complete", "--", ""}).out, '\n'), 24) << "none is unlisted";
  for (const std::string& command : listed) {
    const std::string page = run({command, "--help"}).out;
    EXPECT_TRUE(page.contains("Usage: godwit " + command) && page.contains("Examples:")) << page;
  }
}

TEST(App, help_topics_are_also_in_the_reference) {
  const std::string reference = run({"reference", "markdown"}).out;
  for (const char* topic : {"locations", "exit-codes"}) {
    const RunResult result = run({"help", topic});
    EXPECT_EQ(result.code, kDone) << topic;
    EXPECT_TRUE(reference.contains(result.out)) << topic;
  }
  EXPECT_TRUE(run({"help", "options"}).out.contains("--timeout"));
  EXPECT_TRUE(reference.contains("`--timeout VALUE`"));
}

TEST(App, understands_what_people_guess) {
  EXPECT_EQ(run({"help"}).out, run({"--help"}).out);
  EXPECT_EQ(run({"bucket", "help"}).out, run({"bucket", "--help"}).out);
  EXPECT_EQ(run({"version"}).out, run({"--version"}).out);
  EXPECT_EQ(run({"help", "prune", "uploads"}).out, run({"prune", "uploads", "--help"}).out);
  // Nothing listens on port 1, so kFatal shows that the command line was accepted.
  for (const char* line : {"ls", "bucket ls", "bucket rm b", "key ls", "key rm k", "targets ls",
                           "targets rm t --yes", "jobs ls", "review ls", "status g",
                           "status --group g", "doctor --drill g", "doctor --drill --group g",
                           "ls --versions --group g k", "prune versions g:k --before 1d"}) {
    std::vector<std::string> arguments;
    for (const std::string_view word : split(line, ' ')) arguments.emplace_back(word);
    arguments.emplace_back("--api=http://127.0.0.1:1");
    expect_error(arguments, kFatal, "godwit run");
  }
}

TEST(App, suggests_the_command_that_was_meant) {
  expect_error({"stauts"}, kUsage, "did you mean 'status'?");
  expect_error({"--json", "stauts"}, kUsage, "did you mean 'status'?");
  expect_error({"help", "stauts"}, kUsage, "did you mean 'status'?");
  expect_error({"prune", "upload", "s3://b"}, kUsage, "did you mean 'uploads'?");
}

TEST(App, prints_help_when_run_without_arguments) {
  const RunResult result = run({});
  EXPECT_EQ(result.code, kUsage);
  EXPECT_EQ(result.out, run({"--help"}).out);
  EXPECT_EQ(result.err, "");
}

TEST(App, prints_each_document_and_the_completions_of_each_shell) {
  for (const char* form : {"man", "markdown", "stores", "config"}) {
    EXPECT_EQ(run({"reference", form}).code, kDone) << form;
  }
  EXPECT_NE(run({"reference", "markdown"}).out.find("# godwit sync"), std::string::npos);
  EXPECT_NE(run({"reference", "stores"}).out.find("| `endpoint` | text |"), std::string::npos);
  EXPECT_NE(run({"reference", "config"}).out.find("| `secret_key` |"), std::string::npos);
  EXPECT_EQ(run({"reference", "poem"}).code, kUsage);
  for (const char* shell : {"bash", "zsh", "fish"}) {
    EXPECT_NE(run({"--completions", shell}).out.find("godwit complete -- "), std::string::npos)
        << shell;
  }
}

TEST(App, completes_commands_options_and_names) {
  const test::FakeWorld world;
  world.write("godwit.toml",
              "[stores.sgp1]\nurl = \"memory:a\"\n[stores.nyc3]\nurl = \"memory:b\"\n"
              "[groups.backups]\nprimary = \"sgp1\"\ntargets = [{ store = \"nyc3\" }]\n");
  const auto words = [&](std::vector<std::string> typed) {
    std::vector<std::string> arguments{"-c", world.path("godwit.toml"), "complete", "--"};
    arguments.insert(arguments.end(), typed.begin(), typed.end());
    std::istringstream lines(run(arguments).out);
    std::string all;
    for (std::string line; std::getline(lines, line);) all += line.substr(0, line.find('\t')) + " ";
    return all;
  };
  EXPECT_EQ(words({"veri"}), "verify ");
  EXPECT_EQ(words({"--quiet", "veri"}), "verify ");
  EXPECT_EQ(words({"verify", "--lev"}), "--level ");
  EXPECT_EQ(words({"verify", "--level", "c"}), "checksum content ");
  EXPECT_EQ(words({"verify", "--level", "checksum", ""}), "backups: nyc3: sgp1: ");
  EXPECT_EQ(words({"verify", "sgp1:", "n"}), "nyc3: ");
  EXPECT_EQ(words({"verify", "a", "b", ""}), "");
  EXPECT_EQ(words({"cp", "./"}), "") << "the shell completes file names";
  EXPECT_EQ(words({"status", ""}), "backups ");
  EXPECT_EQ(words({"targets", "--group", ""}), "backups ");
  EXPECT_EQ(words({"targets", "pause", ""}), "nyc3 sgp1 ");
}

/// Runs object commands against a directory store.
class ObjectCommands : public testing::Test {
 protected:
  std::string put(const std::string& key, const std::string& text) {
    world.write("file", text);
    const RunResult result = run({"cp", "--metadata", "Colour=red", world.path("file"), at(key)});
    EXPECT_EQ(result.code, kDone) << result.err;
    return at(key);
  }
  [[nodiscard]] std::string at(const std::string& key) const { return world.path("store/" + key); }

  test::FakeWorld world;
};

TEST_F(ObjectCommands, an_object_round_trips_unchanged) {
  const std::string object = put("a/b", "hello");
  EXPECT_EQ(run({"cat", object}).out, "hello");
  EXPECT_EQ(run({"cp", object, "-"}).out, "hello");
  EXPECT_EQ(run({"cp", object, world.path("copy")}).code, kDone);
  EXPECT_EQ(run({"cat", world.path("copy")}).out, "hello");
  const std::string printed = run({"ls", "--metadata", object}).out;
  EXPECT_NE(printed.find("size: 5\n"), std::string::npos) << printed;
  EXPECT_NE(printed.find("\"colour\":\"red\""), std::string::npos) << printed;
}

TEST_F(ObjectCommands, ls_lists_one_level_or_recursively) {
  put("a/b", "1");
  put("c", "22");
  EXPECT_EQ(run({"ls", at("")}).out, "a/\nc\n");
  EXPECT_EQ(run({"ls", "-r", at("")}).out, "a/b\nc\n");
  EXPECT_NE(run({"ls", "-l", at("")}).out.find("             2  20"), std::string::npos);
}

TEST_F(ObjectCommands, recursive_rm_requires_confirmation) {
  put("a/b", "1");
  put("a/c", "2");
  EXPECT_EQ(run({"rm", "-r", at("a")}).code, kUsage);
  EXPECT_EQ(run({"rm", "-r", "-n", at("a")}).out, "would_delete b\nwould_delete c\n");
  EXPECT_EQ(run({"ls", at("a")}).out, "b\nc\n");
  EXPECT_EQ(run({"rm", at("a/b")}).code, kDone);
  EXPECT_EQ(run({"ls", at("a")}).out, "c\n");
  EXPECT_EQ(run({"-v", "rm", "-r", "--yes", at("a")}).out, "deleted c\n");
}

TEST_F(ObjectCommands, error_names_the_missing_object) {
  put("a", "1");
  for (const char* command : {"cat", "rm"}) expect_error({command, at("b")}, kFatal, "'b'");
  expect_error({"ls", "--metadata", at("b")}, kFatal, "'b'");
  expect_error({"cp", at("b"), world.path("copy")}, kFatal, "/b': no such object");
  EXPECT_EQ(run({"cp", world.path("nothing"), at("b")}).code, kFatal);
  EXPECT_EQ(run({"cp", "--metadata", "colour", world.path("file"), at("b")}).code, kUsage);
}

/// Runs commands against a database store, which accepts arbitrary keys.
class AnyKeys : public ObjectCommands {
 protected:
  void put_all(const std::vector<std::string>& keys) {
    for (const std::string& key : keys) put_as(key, "of " + key);
  }
  void put_as(const std::string& key, const std::string& text) {
    std::stringbuf bytes(text);
    const RunResult result = run({"cp", "-", in_database(key)}, &bytes);
    ASSERT_EQ(result.code, kDone) << result.err;
  }
  [[nodiscard]] std::string in_database(const std::string& key) const {
    return "rocksdb://" + world.path("base") + "//" + key;
  }
  std::vector<std::string> with_state(std::vector<std::string> arguments) const {
    arguments.insert(arguments.end(), {"--state-dir", world.path("state")});
    return arguments;
  }
};

TEST_F(AnyKeys, keys_printed_by_ls_are_valid_arguments) {
  const std::vector<std::string> keys = {"100%.txt", "a b",         "a%20b",    "a+b",
                                         "a\\b",     "page?id=3&x", "what?.txt"};
  put_all(keys);
  const std::string all = run({"ls", in_database("")}).out;
  std::istringstream lines(all);
  std::string line;
  for (const std::string& key : keys) {
    ASSERT_TRUE(std::getline(lines, line)) << all;
    EXPECT_EQ(line, key);
    EXPECT_EQ(run({"cat", in_database(line)}).out, "of " + key);
    EXPECT_EQ(run({"cat", in_database(line) + "?missing=error"}).out, "of " + key);
  }
  EXPECT_EQ(run({"rm", in_database("a%20b")}).code, kDone);
  EXPECT_EQ(run({"cat", in_database("a b")}).out, "of a b") << "the other key is unaffected";
}

TEST_F(AnyKeys, ls_appends_a_question_mark_to_option_like_keys) {
  put_as("page", "another");
  put_as("page?missing=2?", "it");
  EXPECT_EQ(run({"ls", in_database("")}).out, "page\npage?missing=2?\n");
  EXPECT_EQ(run({"cat", in_database("page?missing=2?")}).out, "it");
  EXPECT_NE(run({"--json", "ls", in_database("")}).out.find("\"page?missing=2\""),
            std::string::npos);
}

TEST_F(AnyKeys, recursive_rm_removes_the_folder_marker) {
  put_as("f/a", "1");
  put_as("fg", "1");
  {
    RealWorld real;
    kv::RocksEngine engine;
    const auto client = http::make_client(real, {});
    StoreRegistry registry;
    add_schemes(registry, *client, engine);
    const StoreSpec spec = parse_store_url(in_database(""), "/").value();
    const auto store = registry.open(real, spec).value();
    const Context context(real);
    const std::string marker = "f/";
    const PutOptions none;
    ViewBody nothing({});
    const Upload empty{&nothing, 0};
    ASSERT_TRUE(test::run_task(real, store->put(context, marker, empty, none)));
  }
  EXPECT_EQ(run({"rm", "-r", "-n", in_database("f")}).out, "would_delete a\nwould_delete f/\n");
  EXPECT_EQ(run({"rm", "-r", "--yes", in_database("f")}).code, kDone);
  EXPECT_EQ(run({"ls", "-r", in_database("")}).out, "fg\n");
}

TEST_F(AnyKeys, an_object_is_listed_by_its_name) {
  put_as("d/x", "1");
  EXPECT_EQ(run({"ls", in_database("d/x")}).out, "x\n");
  EXPECT_NE(run({"ls", "-l", in_database("d/x")}).out.find(" 1  20"), std::string::npos);
  EXPECT_EQ(run({"ls", put("a/y", "1")}).out, "y\n");
  EXPECT_EQ(run({"ls", in_database("d/none")}).out, "");
}

TEST_F(AnyKeys, unwritable_home_only_disables_checkpoints) {
  put_as("a", "1");
  world.write("file", "");
  const std::string state = world.path("file/state");
  ASSERT_EQ(::setenv("XDG_STATE_HOME", state.c_str(), 1), 0);
  const RunResult result = run({"sync", in_database(""), world.path("copy")});
  const RunResult named = run({"sync", "--state-dir", state, in_database(""), world.path("copy")});
  ::unsetenv("XDG_STATE_HOME");
  EXPECT_EQ(result.code, kDone) << result.err;
  EXPECT_NE(result.out.find("is not writable"), std::string::npos) << result.out;
  EXPECT_EQ(run({"cat", world.path("copy/a")}).out, "1");
  EXPECT_EQ(named.code, kFatal) << "an explicit --state-dir must be writable";
  EXPECT_NE(named.err.find("--state-dir"), std::string::npos) << named.err;
}

TEST_F(AnyKeys, a_copy_into_a_directory_keeps_the_name) {
  put_as("a/x", "it");
  std::filesystem::create_directory(world.path("d"));
  const std::vector<std::string> copy = with_state({"cp", in_database("a/x"), world.path("d")});
  std::vector<std::string> dry = copy;
  dry.emplace_back("-n");
  const RunResult plan = run(dry);
  EXPECT_TRUE(plan.out.starts_with("would_copy x\n1 objects: 1 would be replicated")) << plan.out;
  EXPECT_EQ(run({"ls", world.path("d")}).out, "");
  EXPECT_TRUE(run(copy).out.starts_with("1 objects: 1 replicated"));
  EXPECT_EQ(run({"cat", world.path("d/x")}).out, "it");
  EXPECT_EQ(run({"cp", in_database("a/x"), world.path("d")}).code, kDone);
  EXPECT_EQ(run({"cp", world.path("d/x"), world.path("store")}).code, kDone) << "a new file";
  EXPECT_EQ(run({"cat", world.path("store")}).out, "it");
}

TEST_F(AnyKeys, copy_fails_if_the_source_is_missing_or_refused) {
  put_as("a/x", "it");
  for (const char* key : {"a/y", "b", "b/"}) {
    for (const char* flag : {"-q", "-n"}) {
      expect_error(with_state({"cp", flag, in_database(key), world.path("d")}), kFatal,
                   "no such object");
    }
  }
  std::filesystem::create_directories(world.path("d/x"));
  world.write("d/x/in-the-way", "theirs");
  expect_error(with_state({"cp", in_database("a/x"), world.path("d")}), kUsage,
               "a directory has this name");
  EXPECT_EQ(run(with_state({"cp", in_database("a"), world.path("d")})).code, kPartial);
  std::filesystem::create_directory(world.path("empty"));
  EXPECT_EQ(run(with_state({"cp", world.path("empty"), in_database("e")})).code, kDone);
}

TEST_F(AnyKeys, sync_of_a_single_object_suggests_cp) {
  put_as("x", "it");
  for (const std::string& object : {in_database("x"), put("file", "it")}) {
    expect_error(with_state({"sync", object, world.path("d")}), kUsage, "godwit cp");
  }
}

TEST_F(AnyKeys, cp_copies_a_folder_and_prefers_it_to_an_object_only_if_recursive) {
  put_as("docs/x", "it");
  EXPECT_EQ(run(with_state({"cp", in_database("docs"), world.path("d")})).code, kDone);
  EXPECT_EQ(run({"cat", world.path("d/x")}).out, "it");
  put_as("docs", "object");
  EXPECT_EQ(run(with_state({"cp", in_database("docs"), world.path("e")})).code, kDone);
  EXPECT_EQ(run({"cat", world.path("e")}).out, "object");
  EXPECT_EQ(run(with_state({"cp", "-r", in_database("docs"), world.path("f")})).code, kDone);
  EXPECT_EQ(run({"cat", world.path("f/x")}).out, "it");
}

TEST_F(AnyKeys, cp_leaves_nothing_beside_a_local_file) {
  // The value is too large for an extended attribute on ext4.
  std::stringbuf bytes("it");
  const std::string metadata = "k=" + std::string(6000, 'v');
  ASSERT_EQ(run({"cp", "--metadata", metadata, "-", in_database("x")}, &bytes).code, kDone);
  const std::string file = world.path("d/x");
  for (int round = 0; round < 2; ++round) {  // the second download replaces the file
    EXPECT_EQ(run(with_state({"cp", in_database("x"), file})).code, kDone);
    EXPECT_EQ(run(with_state({"cp", file, in_database("y")})).code, kDone);
    EXPECT_EQ(std::ranges::distance(std::filesystem::directory_iterator(world.path("d"))), 1);
  }
}

TEST_F(ObjectCommands, an_option_of_another_mode_is_a_usage_error) {
  const std::string object = put("a", "1");
  // Each command line ends with the option that does not apply.
  const std::vector<std::vector<std::string>> wrong = {
      {"cp", object, at("b"), "--exclude=x"},
      {"cp", object, at("b"), "--api=http://localhost:1"},
      {"cp", at(""), world.path("d"), "--content-type=text/plain"},
      {"cp", object, "-", "--metadata=k=v"},
      {"cp", "-", at("b"), "--dry-run"},
      {"ls", "--metadata", object, "--recursive"},
      {"ls", "--summarize", object, "--long"},
      {"ls", "--summarize", object, "--versions"},
      {"ls", "--metadata"},
      {"verify", at(""), world.path("d"), "--delete"},
      {"prune", "uploads", at(""), "--keep-last=1"},
      {"prune", "backups", at(""), "--keep-last=1", "--yes", "--api=http://localhost:1"},
      {"status", "--follow"},
      {"status", "--events", "--lag"},
      {"switchover", "nyc3", "--back"},
      {"doctor", "--within=1s"},
      {"doctor", "--drill", "--no-probe"},
      {"doctor", at(""), "--drill"},
      {"doctor", at(""), "--objects=1"},
      {"doctor", "--bench", at(""), "--at=nyc3"},
      {"key", "create", "--encryption", "--api=http://localhost:1"},
      {"targets", "pause", "nyc3", "--priority=1"},
      {"jobs", "ls", "--delete"}};
  for (const auto& arguments : wrong)
    expect_error(arguments, kUsage, arguments.back().substr(0, arguments.back().find('=')));
}

TEST_F(ObjectCommands, a_remote_without_its_colon_is_not_made_a_directory) {
  world.write("godwit.toml", "[stores.sgp1]\nurl = \"" + world.path("base") + "\"\n");
  put("a", "1");
  const std::string config = world.path("godwit.toml");
  expect_error({"-c", config, "ls", "sgp1"}, kUsage, "'sgp1:'");
  expect_error({"-c", config, "sync", at(""), "sgp1"}, kUsage, "'sgp1:'");
  expect_error({"-c", config, "cp", at("a"), "sgp1"}, kUsage, "'sgp1:'");
}

/// Owns a file descriptor for the duration of a test.
class OpenFile {
 public:
  OpenFile(const char* path, int mode) : descriptor_(::open(path, mode)) {}
  OpenFile(OpenFile&&) = delete;
  ~OpenFile() { ::close(descriptor_); }
  [[nodiscard]] int get() const { return descriptor_; }

 private:
  int descriptor_;
};

TEST_F(ObjectCommands, fail_if_output_cannot_be_written) {
  const std::string object = put("a", std::string(100'000, 'x'));
  for (const std::vector<std::string>& arguments :
       {std::vector<std::string>{"cp", object, "-"}, {"cat", object}, {"ls", at("")}, {"--help"}}) {
    const OpenFile full("/dev/full", O_WRONLY);
    DescriptorBuffer out(full.get());
    const RunResult result = run(arguments, nullptr, &out);
    EXPECT_EQ(result.code, kFatal) << arguments[0];
    EXPECT_NE(result.err.find("standard output: No space left"), std::string::npos) << result.err;
  }
}

TEST_F(ObjectCommands, do_not_fail_on_a_closed_pipe) {
  const std::string object = put("a", std::string(100'000, 'x'));
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  ::close(ends[0]);
  DescriptorBuffer out(ends[1]);
  const RunResult result = run({"cat", object}, nullptr, &out);
  ::close(ends[1]);
  EXPECT_EQ(result.code, kDone) << result.err;
}

TEST_F(ObjectCommands, store_nothing_if_reading_input_fails) {
  const std::string object = put("a", "old");
  const OpenFile directory("/", O_RDONLY);
  DescriptorBuffer in(directory.get());
  const RunResult result = run({"cp", "-", object}, &in);
  EXPECT_EQ(result.code, kFatal);
  EXPECT_NE(result.err.find("standard input: Is a directory"), std::string::npos) << result.err;
  EXPECT_EQ(run({"cat", object}).out, "old");
}

TEST(StandardStreamsDeathTest, closed_descriptors_are_reserved) {
  const auto start = [] {
    for (const int descriptor : {0, 1, 2}) ::close(descriptor);
    const bool occupied = occupy_standard_descriptors();
    char byte = 0;
    const bool fail = ::read(0, &byte, 1) < 0 && ::write(1, &byte, 1) < 0;
    std::_Exit(occupied && fail && ::open("/", O_RDONLY) > 2 ? 0 : 1);
  };
  EXPECT_EXIT(start(), testing::ExitedWithCode(0), "");
}

TEST(App, verify_with_unproven_objects_does_not_exit_0) {
  const test::FakeWorld world;
  const std::string state = world.path("state");
  std::filesystem::create_directory(world.path("a"));
  world.write("a/f", "1234");
  EXPECT_EQ(run({"sync", "--state-dir", state, world.path("a"), world.path("b")}).code, kDone);
  for (const char* command : {"--repair=false", "--repair"}) {
    const RunResult listing =
        run({"verify", command, "--state-dir", state, world.path("a"), world.path("b")});
    EXPECT_EQ(listing.code, kUnproven) << command;
    EXPECT_NE(listing.out.find("0 same, 1 unproven, "), std::string::npos) << listing.out;
    const RunResult proven = run({"verify", command, "--state-dir", state, "--level", "checksum",
                                  world.path("a"), world.path("b")});
    EXPECT_EQ(proven.code, kDone) << command;
  }
  world.write("a/g", "1");
  EXPECT_EQ(run({"verify", world.path("a"), world.path("b")}).code, kDifferences);
}

TEST(App, the_last_line_of_json_is_the_summary) {
  const test::FakeWorld world;
  const std::string state = world.path("state");
  const RunResult result = run({"--json", "sync", "--state-dir", state, "memory:a", "memory:b"});
  EXPECT_EQ(result.code, kDone) << result.err;
  EXPECT_TRUE(result.out.starts_with("{\"event\":\"summary\",\"total\":0,")) << result.out;
}

TEST(App, review_and_restore_validate_arguments_locally) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> wrong = {
      {{"review", "retry"}, "either ids or keys, or --all"},
      {{"review", "retry", "k", "--all"}, "either ids or keys, or --all"},
      {{"review", "drop", "k"}, "confirm with --yes"},
      {{"restore", "--at", "2h"}, "either a key or --prefix"},
      {{"restore", "k", "--prefix", "d/", "--at", "2h"}, "either a key or --prefix"},
      {{"restore", "--prefix", "", "--at", "2h"}, "the prefix is empty"},
      {{"prune", "versions", "--before", "0s", "--prefix", ""}, "the prefix is empty"},
      {{"restore", "k"}, "either --at TIME or --version ID"},
      {{"restore", "--prefix", "d/", "--version", "v"}, "--prefix needs --at"}};
  for (const auto& [arguments, message] : wrong) expect_error(arguments, kUsage, message);
}

}  // namespace
}  // namespace godwit::cli
