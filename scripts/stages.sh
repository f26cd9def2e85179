# Defines the stages of scripts/test, which sources this file. tests/README.md describes each stage.
# A stage is a function stage_NAME that runs its commands with `step`.

# CI runs these stages in every run.
mandatory_stages=(minimal check extended swarm e2e)
# CI runs these stages next, and then the rotating stages, until `ci_seconds` have passed.
sanitizer_stages=(sanitizers races)
rotating_stages=(tools ceph patroni browser chaos shards simulation sanitizers_long races_long optimised containers)
ci_seconds=$((75 * 60))
# CI never runs these stages: they draw random inputs, have a time limit, or need the whole machine.
other_stages=(fresh_seeds debian13 release fuzz disasters hostile programs starvation power_cuts hard_cases tidy debian12)

# A rotating stage runs directly after the sanitizers if these paths have changed since its last pass.
declare -A paths_of_stage=(
  [tools]='src pg python packaging scripts tests/e2e tests/integration tests/support'
  [ceph]='src/store/s3 tests/support/rgw.sh'
  [patroni]='pg/src/patroni pg/tests/patroni'
  [browser]='web pg/web tests/e2e/test_console.py'
  [chaos]='tests/chaos'
)

cores=$(nproc)
workers=$((2 * cores)) # Tests spend much of their time waiting.
python=(/usr/bin/python3 -B)
campaign=("${python[@]}" tests/sim/swarm/campaign.py)

# The daemon tests that CI runs under the sanitizers. They cover the event loops, the I/O threads,
# the bulkheads, reloads and shutdown.
daemon_tests=(
  daemon_process.py::test_a_renewed_certificate_is_served_without_a_restart
  daemon_process.py::test_sighup_reloads_settings_and_names_those_that_need_a_restart
  daemon_writes.py::test_a_stop_under_load_replicates_all_acknowledged_writes
  daemon_writes.py::test_writes_wait_for_a_failover_instead_of_failing
  external_changes.py::test_copies_renames_and_removals_are_replicated
  flow_control.py::test_a_write_to_a_hung_disk_times_out_and_never_replaces_a_later_write
  gateway_access.py::test_access_keys_have_rights_per_bucket_and_a_reload_changes_them
  gateway_multipart.py::test_an_upload_has_the_same_etag_in_every_store
  gateway_objects.py::test_an_interrupted_put_leaves_the_old_object
  gateway_objects.py::test_exactly_one_conditional_write_wins
  primary_nodes.py::test_every_daemon_serves_every_request
  security.py::test_nodes_can_require_client_certificates
  security.py::test_the_access_log_and_the_metrics_attribute_each_request
  shards.py::test_buckets_copies_and_access_keys_span_the_shards
  verify_and_repair.py::test_repair_trusts_two_targets_over_a_corrupted_primary
)
daemon_tests=("${daemon_tests[@]/#/tests/e2e/test_}")

# The C++ tests that CI runs under the sanitizers, and their programs. Each sanitizer needs its own
# build, and the unit tests would nearly double its time, so most of them run only at night.
asan_tests='^(simulation_.*|scripted_test_.*|.*_fuzz)$'
asan_programs=(godwit godwit_sim godwit_swarm simulation_test scripted_test fuzz_targets)
# Some tests preload a library, which then precedes the sanitizer's runtime.
asan_environment=(UBSAN_OPTIONS=print_stacktrace=1 ASAN_OPTIONS=verify_asan_link_order=0)
tsan_tests='^(world|kv|kv_full_disk|http)_test$'
tsan_programs=(godwit world_test kv_test http_test)

# install_packages_for STAGE
install_packages_for() {
  case $1 in
    quick) scripts/setup --test ;;
    disasters) scripts/setup --disasters ;;
    minimal | debian12 | debian13) scripts/setup --roots ;;
    *) scripts/setup ;;
  esac
}

# Asks for sudo's password before a step would hide the prompt. A stage in CI's spare time has no input.
unlock_sudo() {
  [ "$UID" != 0 ] || return 0
  if [ -t 0 ]; then sudo true; else sudo --non-interactive true; fi
}

# configure PRESET
configure() { cmake --preset "$1" -DGODWIT_TESTS=ON -DGODWIT_TEST_HOOKS=ON --log-level=WARNING; }

# build PRESET [TARGET]...
build() { configure "$1" && cmake --build "build/$1" --parallel "$cores" ${2:+--target "${@:2}"}; }

# run_ctest PRESET [OPTION]...
run_ctest() {
  GTEST_BRIEF=1 step ctest ctest --test-dir "build/$1" --parallel "$workers" --timeout 1800 \
    --no-tests=error --output-on-failure --test-output-truncation head \
    --output-junit "$results/$stage-ctest.xml" "${@:2}"
}

# pytest_command PRESET: sets the array `pytest`.
pytest_command() {
  pytest=("${python[@]}" -m pytest --build="build/$1" --quiet --numprocesses "$workers"
    --dist loadgroup --junitxml "$results/$stage-pytest.xml")
}

# run_python_tests [WRAPPER]: runs the Python tests that conftest.py assigns to the stage.
run_python_tests() {
  pytest_command light
  step pytest "$@" "${pytest[@]}" --stage "$stage"
}

# run_as_newcomer RELEASE: runs and times the README's two commands in a new root.
run_as_newcomer() {
  unlock_sudo || return
  step run scripts/in-debian --new --results "$results/$stage" "$1" bash -ec '
    for command in scripts/demo scripts/test; do
      TIMEFORMAT="$command took %0R s, with %0U s of user and %0S s of system CPU time."
      time $command
    done' && grep '^scripts/.* took ' "$results/$stage-run.log"
}

stage_quick() {
  step build build light quick_programs || return
  run_ctest light --label-exclude 'extended|fuzz|long'
  pytest_command light
  step pytest "${pytest[@]}" --quick
}

stage_minimal() { unlock_sudo && step run scripts/in-debian --results "$results/minimal" bookworm scripts/test; }
stage_check() { step run scripts/check; }

stage_extended() {
  step build build light extended_programs || return
  run_ctest light --label-regex extended --label-exclude long
}

stage_swarm() {
  step build build light godwit_swarm || return
  campaign+=(--program build/light/tests/sim/swarm/godwit_swarm)
  step run "${campaign[@]}" --seeds 1 250
  step lost_disks "${campaign[@]}" --with lost_disks --seeds 1 100
  step second_writer "${campaign[@]}" --with second_writer --seeds 1 50
  step store_restored "${campaign[@]}" --with store_restored --seeds 1 6
  step machine_restored "${campaign[@]}" --with machine_restored --seeds 1 6
  step owners "${campaign[@]}" --with owners --seeds 1 8
}

stage_e2e() {
  workers=$((3 * cores)) # These tests share no server, which more workers would overload.
  step build build light python_test_programs coordinators_test && run_python_tests
}

stage_tools() { step build build light e2e_programs && run_python_tests; }
stage_ceph() { step build build light e2e_programs && run_python_tests tests/support/with_rgw.sh; }
stage_patroni() { step build build light python_test_programs && run_python_tests; }
stage_browser() { step build build light python_test_programs && run_python_tests; }
stage_chaos() { step build build light python_test_programs && run_python_tests; }

stage_sanitizers() {
  step build build asan "${asan_programs[@]}" || return
  export "${asan_environment[@]}"
  run_ctest asan --label-exclude long --tests-regex "$asan_tests"
  pytest_command asan
  step pytest "${pytest[@]}" --no-servers "${daemon_tests[@]}"
}

stage_sanitizers_long() {
  step build build asan || return
  export "${asan_environment[@]}"
  run_ctest asan --label-exclude long --exclude-regex "$asan_tests"
  pytest_command asan
  step pytest "${pytest[@]}" --no-servers tests
  # The interpreter is not instrumented, so it must load the sanitizer runtime before the module.
  # The interpreter also leaks memory by design.
  step python env ASAN_OPTIONS=detect_leaks=0 \
    LD_PRELOAD="$(g++ -print-file-name=libasan.so) $(g++ -print-file-name=libstdc++.so)" \
    "${pytest[@]}" --no-servers --junitxml "$results/$stage-python.xml" python/tests
}

stage_races() {
  step build build tsan "${tsan_programs[@]}" || return
  export TSAN_OPTIONS="suppressions=$PWD/scripts/tsan.suppressions"
  run_ctest tsan --tests-regex "$tsan_tests"
  pytest_command tsan
  step pytest "${pytest[@]}" --no-servers "${daemon_tests[@]}"
}

stage_races_long() {
  step build build tsan threaded_tests || return
  export TSAN_OPTIONS="suppressions=$PWD/scripts/tsan.suppressions"
  run_ctest tsan --label-exclude 'long|no_tsan' --exclude-regex "$tsan_tests"
}

stage_shards() {
  step build build light godwit daemon_test || return
  # The other C++ tests call one shard directly, or depend on its log lines and files.
  local suites='ApiTest.*:HookTest.*:ObjectsTest.*:ReviewTest.*:VersionsTest.*:Console*:*OfService.*'
  local excluded='*.slow_operations_*:*.a_constantly_rewritten_*:*_when_the_group_closes'
  GTEST_FILTER=$suites-$excluded GODWIT_TEST_SHARDS=4 run_ctest light --tests-regex '^daemon_test'
  pytest_command light
  step pytest "${pytest[@]}" --shards 4 tests/e2e/test_{cli_*,console,daemon_api,daemon_process}.py \
    tests/e2e/test_{buckets_and_keys,data_residency,node_state,problems,purge,reload,replace}.py \
    tests/e2e/test_{set_aside,verify_and_repair}.py
}

stage_hostile() {
  step build build light godwit || return
  workers=1 pytest_command light # each test keeps two daemons and two servers busy
  step pytest "${pytest[@]}" --timeout 1800 --hostile-objects 2000 tests/e2e/test_hostile_objects.py
}

stage_disasters() {
  step build build light godwit || return
  step run env PYTHONPATH=tests "${python[@]}" -m disasters build/light/godwit --rounds 120
}

stage_programs() {
  step build build light godwit_python || return
  workers=1 pytest_command light # the pause after a kill has a limit
  step pytest "${pytest[@]}" -rA --timeout 3600 --full-programs tests/e2e/test_library_programs.py
}

stage_starvation() {
  step build build light e2e_programs || return
  pytest_command light
  step pytest "${pytest[@]}" tests/e2e/starved_sites.py
}

stage_power_cuts() {
  step build build light godwit || return
  workers=1 pytest_command light # each test keeps a daemon and four clients busy
  step pytest "${pytest[@]}" --timeout 1800 tests/e2e/power_cuts.py
}

stage_hard_cases() {
  step build build light godwit godwit_python || return
  workers=$cores pytest_command light # most tests keep two daemons and their link busy
  step pytest "${pytest[@]}" tests/e2e/hard_cases.py
}

stage_simulation() {
  step build build light godwit_sim library_test log_model_test succession_model_test || return
  run_ctest light --label-regex long
}

stage_optimised() {
  step build build release godwit godwit-pg godwit_swarm || return
  step seeds "${campaign[@]}"
  step lost_disks "${campaign[@]}" --with lost_disks --seeds 1 100
  step owners "${campaign[@]}" --with owners --seeds 1 8
  pytest_command release
  step pytest "${pytest[@]}" --stage optimised tests/e2e # The other folders need the Python package.
}

stage_fresh_seeds() {
  step build build release godwit_swarm || return
  step run "${campaign[@]}" --fresh 1000
}

stage_containers() {
  step build build release godwit godwit-pg || return # The image's build reuses these objects.
  workers=0 pytest_command release
  unlock_sudo && step pytest tests/support/with_image.sh "${pytest[@]}" tests/e2e/image_and_compose.py
}

stage_debian12() { run_as_newcomer bookworm; }
stage_debian13() { run_as_newcomer trixie; }
stage_fuzz() { step run scripts/fuzz --seconds 5; }
stage_tidy() { step run scripts/tidy; }
stage_release() { unlock_sudo && step run scripts/release; }
