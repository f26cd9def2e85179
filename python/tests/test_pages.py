"""The code of README.md and docs/python*.md, typed block by block into the prompt of
`python3 -m asyncio`. What a block prints must be the text behind it, where `...` stands for anything."""

import doctest
import os
import re
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"^```python\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.MULTILINE | re.DOTALL)
END = "-- the end of a block --"
# No prompts, and no echo of values: the pages show only what is printed.
QUIET = "import sys; sys.ps1 = sys.ps2 = ''; sys.displayhook = lambda value: None"
# What the prompt itself says of code that it cannot read, or that fails.
COMPLAINT = re.compile(r'File "<(?:console|stdin)>"')


def type_in(blocks: list[str], home: str) -> list[tuple[str, str]]:
    """What each block prints, and what it says on stderr."""
    end = f"\nprint({END!r}); print({END!r}, file=sys.stderr)\n"  # after the Enter that ends a block
    console = subprocess.run(
        [sys.executable, "-u", "-m", "asyncio"],
        input=end.join([QUIET, *blocks, ""]),
        capture_output=True,
        text=True,
        cwd=home,
        env={**os.environ, "XDG_STATE_HOME": home, "PYTHONPATH": os.pathsep.join(sys.path)},
        timeout=300,
    )
    printed, said = (text.split(END + "\n")[1:-1] for text in (console.stdout, console.stderr))
    return list(zip(printed, said, strict=True))


class Pages(unittest.TestCase):
    def follow(self, page: str) -> None:
        blocks = BLOCK.findall((ROOT / page).read_text(encoding="utf-8"))
        with tempfile.TemporaryDirectory() as home:
            results = type_in([code for code, _ in blocks], home)
        self.assertEqual(len(results), len(blocks))
        for (code, expected), (printed, said) in zip(blocks, results):
            same = doctest.OutputChecker().check_output(expected, printed, doctest.ELLIPSIS)
            is_well = same and not COMPLAINT.search(said)
            self.assertTrue(is_well, f"{page}:\n{code}\nprints\n{printed}{said}\ninstead of\n{expected}")

    def test_readme(self) -> None:
        self.with_buckets(
            {"us-east-1": "results-east", "us-west-2": "results-west", "eu-central-1": "results-eu"}
        )
        self.follow("README.md")

    def test_tutorial(self) -> None:
        self.follow("docs/python.md")

    def test_stores(self) -> None:
        self.with_buckets({"us-east-1": "results-east", "us-west-2": "results-west"})
        self.follow("docs/python-stores.md")

    def test_databases(self) -> None:
        self.follow("docs/python-databases.md")

    def test_backups(self) -> None:
        self.with_buckets({"sgp1": "backups-sgp1", "nyc3": "backups-nyc3"})
        self.follow("docs/python-backups.md")

    def with_buckets(self, buckets: dict[str, str]) -> None:
        """Each in a region of its own, which tests/support/with_rgw.sh gives."""
        if "GODWIT_TEST_S3_A" not in os.environ:
            self.skipTest("there are no regions: run it by tests/support/with_rgw.sh")
        import boto3

        for (region, bucket), server in zip(buckets.items(), "ABA"):
            endpoint = os.environ[f"GODWIT_TEST_S3_{server}"]
            s3 = boto3.resource("s3", endpoint_url=endpoint, region_name="us-east-1")
            self.addCleanup(s3.meta.client.close)
            s3.create_bucket(Bucket=bucket).objects.delete()  # of another page
            name = f"GODWIT_S3_ENDPOINT_{region.upper().replace('-', '_')}"
            patch = unittest.mock.patch.dict(os.environ, {name: endpoint})
            patch.start()
            self.addCleanup(patch.stop)


if __name__ == "__main__":
    unittest.main()
