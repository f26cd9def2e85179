"""Checks that comments, messages and documents are written in standard technical English.

    python3 scripts/check_prose.py [PATH...]    prints the figures and the suspicious passages

The check measures three symptoms of unclear prose in each area of the tree. It cannot judge clarity:
to fix a report, read the code and rewrite the passage, instead of replacing single words.
"""
import collections
import pathlib
import re
import subprocess
import sys

# Maximum percentages. leveldb, Garage and Litestream stay below half of each limit.
MAX_FRAGMENTS = 2.0  # percentage of passages that open without a subject, such as "Of the primary."
MAX_PRONOUNS = 4.0  # percentage of words that are pronouns
MAX_HOUSE_WORDS = 0.2  # percentage of words that are everyday substitutes for a technical term
MIN_WORDS = 1000  # a smaller area counts as part of "other", because its percentages are noisy

FRAGMENT = re.compile(r"(Of|As|What|Who|Where|The same|Until|So|Else|That|Those|One that|But|And)\b")
PRONOUN = re.compile(
    r"\b(it|that|what|one|those|they|them|who|nobody|whoever|others|somebody)\b(?!')", re.I)
STANDARD_TERMS = {
    r"answers?|answered": "response, respond",
    r"tells?|told": "report, return, notify",
    r"a look|looks? at": "check, poll, HEAD",
    r"patien(t|ce)": "timeout, deadline",
    r"mend(s|ed)?|put right": "fix, repair",
    r"at once": "concurrently, immediately",
    r"under way": "in flight",
    r"beside": "next to, compared with, in addition to",
    r"anew": "again",
    r"set back": "rolled back",
    r"sealed": "encrypted",
    r"trouble": "error",
    r"foreseen": "expected",
    r"spoilt": "corrupted",
    r"for good": "permanently",
    r"goes on|go on": "continue",
    r"nobody|whoever": "the actor's name",
    r"an authority": "a CA",
}
HOUSE_WORDS = {re.compile(rf"\b({words})\b", re.I): term for words, term in STANDARD_TERMS.items()}

C_STYLE = r'(?://[^\n]*\n[ \t]*)+|"[^"\n]* [^"\n]* [^"\n]* [^"\n]*"'
PASSAGE_BY_SUFFIX = {
    ".cc": C_STYLE,
    ".h": C_STYLE,
    ".js": C_STYLE,
    ".py": r'""".*?"""|(?:(?<!\S)#[^\n]*\n[ \t]*)+',
    ".md": r"[^|\n#][^|\n]{15,}",
}


def passages(path):
    """Yields the line number and text of each comment, docstring, long string and paragraph."""
    text = path.read_text(encoding="utf-8")
    if path.suffix == ".md":
        text = re.sub(r"```.*?```", lambda code: "\n" * code[0].count("\n"), text, flags=re.S)
    for match in re.finditer(PASSAGE_BY_SUFFIX[path.suffix], text, re.S):
        prose = re.sub(r'^\s*(//[/<]*|#)|"""|`[^`]*`|\]\([^)]*\)', " ", match[0], flags=re.M)
        prose = " ".join(prose.split())
        if len(prose) > 6 and not prose.startswith(("namespace", "NOLINT", "!/")):
            yield text.count("\n", 0, match.start()) + 1, prose


class Area:
    """The symptoms in one part of the tree."""

    def __init__(self):
        self.counts = collections.Counter()
        self.suspects = []

    def add(self, location, passage):
        is_fragment = bool(FRAGMENT.match(passage))
        hints = [f"'{match[0]}': {term}" for pattern, term in HOUSE_WORDS.items()
                 for match in pattern.finditer(passage)]
        self.counts.update(passages=1, words=len(re.findall(r"[A-Za-z']+", passage)),
                           fragments=is_fragment, pronouns=len(PRONOUN.findall(passage)),
                           house_words=len(hints))
        if is_fragment:
            hints.append("start with the subject")
        if hints:
            self.suspects.append(f"{location}: {passage[:80]} [{'; '.join(hints)}]")

    def figures(self):
        """Returns (symptom, percentage, limit) for each symptom."""
        def share(symptom, whole):
            return 100 * self.counts[symptom] / max(1, self.counts[whole])

        return [("fragments", share("fragments", "passages"), MAX_FRAGMENTS),
                ("pronouns", share("pronouns", "words"), MAX_PRONOUNS),
                ("house words", share("house_words", "words"), MAX_HOUSE_WORDS)]


def measure(paths):
    """Returns an Area for each folder of the first two levels."""
    areas = collections.defaultdict(Area)
    for path in map(pathlib.Path, paths):
        if path.suffix in PASSAGE_BY_SUFFIX and path.name != pathlib.Path(__file__).name:
            for line, passage in passages(path):
                areas["/".join(path.parent.parts[:2]) or "other"].add(f"{path}:{line}", passage)
    for name in [name for name, area in areas.items() if area.counts["words"] < MIN_WORDS]:
        if name != "other":
            small = areas.pop(name)
            areas["other"].counts += small.counts
            areas["other"].suspects += small.suspects
    return areas


def violations(paths):
    """Yields (area, message) for each limit that an area exceeds."""
    for name, area in sorted(measure(paths).items()):
        for symptom, percentage, limit in area.figures():
            if percentage > limit:
                yield name, (f"{percentage:.2f} % {symptom} (limit {limit} %); "
                             "scripts/check_prose.py lists the passages")


def main():
    listed = subprocess.check_output(["git", "ls-files", "--", *sys.argv[1:]], text=True)
    for name, area in sorted(measure(listed.splitlines()).items()):
        figures = ", ".join(f"{symptom} {share:.2f} %" for symptom, share, _ in area.figures())
        print(f"{name}: {figures}", *area.suspects, sep="\n  ")


if __name__ == "__main__":
    main()
