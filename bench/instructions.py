#!/usr/bin/python3
"""Counts the instructions and the allocations of small S3 requests, for each given program.

tests/support/callgrind.py describes the load. Give two builds to compare them.
"""
import argparse
import pathlib
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.callgrind import profile_requests, work_in  # noqa: E402


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", metavar="GODWIT")
    parser.add_argument("--requests", type=int, default=800)
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--profiles", type=pathlib.Path, metavar="FOLDER",
                        help="keep the last program's profiles there, for callgrind_annotate")
    options = parser.parse_args()
    for program in options.programs:
        with tempfile.TemporaryDirectory() as home:
            for method, profile in profile_requests(program, home, options.requests, options.clients):
                work = work_in(profile, options.requests)
                print(f"{program}: {method}: {work.instructions:,} instructions, {work.allocations} allocations")
                if options.profiles:
                    (options.profiles / method).write_text(profile)


if __name__ == "__main__":
    main()
