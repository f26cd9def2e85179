"""scripts/test with stand-ins for its stages: what runs when, and what blocks a landing."""
import os
import shutil
import subprocess

import pytest

STAGES = """
mandatory_stages=(first second) sanitizer_stages=(sanitizers) rotating_stages=(browser chaos shards)
other_stages=(fresh_seeds) ci_seconds=600 python=(/usr/bin/python3 -B)
declare -A paths_of_stage=([browser]=web)
install_packages_for() { :; }
work() { echo "$stage" >>ran && echo "output of $stage" && [ "$stage" != "${FAILING:-}" ]; }
for name in quick first second sanitizers browser chaos shards fresh_seeds; do
  eval "stage_$name() { step run work; }"
done
"""
SLOW = ["fresh_seeds", "sanitizers", "browser", "chaos", "shards"]


class Project:
    def __init__(self, root, source):
        self.root = root
        (root / "scripts").mkdir()
        (root / "tests").mkdir()
        for name in ("test", "steps.sh", "summarize_tests.py"):
            shutil.copy(source / "scripts" / name, root / "scripts")
        self.ledger = root / "tests/ledger.tsv"
        self.ledger.write_text("stage\tlast_pass\tminutes\n")

    def run(self, *arguments, stages="", failing=""):
        """Returns the exit code, the output, and the stages that began."""
        (self.root / "scripts/stages.sh").write_text(STAGES + stages)
        (self.root / "ran").write_text("")
        done = subprocess.run([self.root / "scripts/test", *arguments], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, env={**os.environ, "FAILING": failing})
        return done.returncode, done.stdout, (self.root / "ran").read_text().split()

    def commit(self, path, date):
        (self.root / path).write_text(date)
        environment = {**os.environ, "GIT_AUTHOR_DATE": date, "GIT_COMMITTER_DATE": date}
        for command in (["init"], ["add", path], ["commit", "--message", path]):
            subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *command],
                           cwd=self.root, env=environment, capture_output=True, check=True)


@pytest.fixture
def project(tmp_path, pytestconfig):
    return Project(tmp_path, pytestconfig.rootpath)


@pytest.fixture
def checkout(project):
    project.commit("web", "2020-01-01T00:00:00Z")
    return project


def test_a_step_prints_its_output_only_if_it_fails(project):
    code, output, ran = project.run("first", "second", failing="first")
    assert (code, ran) == (1, ["first", "second"])
    assert "output of first" in output and "output of second" not in output
    assert (project.root / "build/test-results/second-run.log").read_text() == "output of second\n"
    assert output.endswith("1 passed, 1 failed, 0 skipped\n")


@pytest.mark.parametrize("arguments", [["absent"], ["first", "due"], ["due", "first"], ["one"]])
def test_a_usage_error_runs_nothing(project, arguments):
    code, output, ran = project.run(*arguments)
    assert (code, ran) == (2, []) and "--help" in output


def test_due_runs_every_slow_stage_in_turn_and_repeats_one_that_fails(project):
    assert project.run("due", failing="fresh_seeds")[::2] == (1, ["fresh_seeds"])
    assert [project.run("due")[2][0] for _ in SLOW] == SLOW
    project.ledger.write_text(project.ledger.read_text().replace("chaos\t20", "chaos\t19"))
    assert project.run("due")[2] == ["chaos"]
    assert sorted(line.split()[0] for line in project.ledger.read_text().splitlines()[1:]) == sorted(SLOW)


@pytest.mark.parametrize("body", ['step run work; step more "$typo"', "step build true"])
def test_a_stage_that_dies_or_tests_nothing_does_not_pass(project, body):
    assert project.run("chaos", stages=f"stage_chaos() {{ {body}; }}")[0] == 1
    assert "chaos" not in project.ledger.read_text()


@pytest.mark.tools
class TestCi:
    def test_the_sanitizers_and_changed_code_come_first_and_fresh_seeds_never_run(self, checkout):
        def stage_after_sanitizers():
            code, _, ran = checkout.run("ci")
            assert (code, ran[:3], sorted(ran[3:])) == (0, ["first", "second", "sanitizers"], sorted(SLOW[2:]))
            return ran[3]

        for day in range(10, 14):
            checkout.commit("web", f"2090-01-{day}T00:00:00Z")
            assert stage_after_sanitizers() == "browser"

    def test_the_order_rotates_with_the_commit(self, checkout):
        checkout.run("browser")
        leaders = set()
        for day in range(10, 22):
            checkout.commit("other", f"2020-01-{day}T00:00:00Z")
            leaders.add(checkout.run("ci")[2][3])
        assert leaders == {"browser", "chaos", "shards"}

    @pytest.mark.parametrize("failing", ["first", "sanitizers", "shards"])
    def test_any_failure_blocks_the_landing(self, checkout, failing):
        code, _, ran = checkout.run("ci", failing=failing)
        assert code == 1 and ("sanitizers" in ran) == (failing != "first")

    @pytest.mark.parametrize("failing, printed, expected", [
        ("", "....s", 0), ("sanitizers", "....s", 1), ("", "..F.", 1), ("", "1/2 Test #2: a ***Failed", 1)])
    def test_running_out_of_time_is_no_failure_but_hides_none(self, checkout, failing, printed, expected):
        hangs = f"""ci_seconds=15
            hang() {{ bash -c 'trap "echo FAILED by the signal" INT; echo "{printed}"; sleep 3000'; }}
            stage_sanitizers() {{ step run work; step more hang; }}"""
        code, output, ran = checkout.run("ci", stages=hangs, failing=failing)
        assert (code, ran) == (expected, ["first", "second", "sanitizers"])
        assert "No time was left to finish these stages: sanitizers browser " in output
        assert "sanitizers" not in checkout.ledger.read_text()
