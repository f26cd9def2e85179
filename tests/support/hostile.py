"""Generates objects at the limits of what the S3 endpoint accepts."""
import dataclasses
import random
import urllib.parse

MAX_KEY_BYTES = 956  # The limit of 1,024 bytes includes the bucket's name and a version's ID.

# The keys of one entry are written to the same folder, in this order.
KEY_SETS = [
    ["a", "a/b"], ["a/b", "a"], ["a", "a/b/c", "a/"], ["/a", "a//b"], ["..", "./a", "a."],
    ["a\\b", "a/b"], ["xl.meta", "a__XLDIR__"], [".uploads/a", "a.versions/b"], ["A", "a"],
    [" a  b ", "\t\n\r\x01\x7f"], ["%2F%zz+?#&=;*:\"<'>"], ["\u00e9", "e\u0301", "😀\ufffd\u0085"],
    ["k" * 255, "k" * 256], [("k" * 99 + "/") * 4 + "k" * 40], [("k" * 99 + "/") * 9 + "k"],
    ["é" * 600], ["/" * 300], ["a/" * 260 + "b"], ["plain.txt"]]
TEXTS = ["plain", "", "Zürich", "a,b", "a  b", "a\tb", "😀", "100%+%41", "a&b=c", "\"<'\\>",
         "=?UTF-8?B?YQ==?=", "base64:YQ==", "日本語" * 20]
NAMES = ["a", "a-b", "a_b", "a.b", "0", "!#$%&'*+^`|~", "mtime", "x-amz-unencrypted-content-length"]
CONTENT_HEADERS = {
    "content-type": ["text/plain", "TEXT/Html;  a=B", "tëxt", "httpd/unix-directory", "x" * 3000],
    "cache-control": ["no-cache, max-age=0", "max-age=soon", "max-age", 'private="a\tb"'],
    "content-disposition": ["inline", 'attachment; filename="Zürich  1.txt"', "x" * 3000],
    "content-encoding": ["gzip", "identity", "a,  b"],
    "content-language": ["de-CH", "日本語"],
    "expires": ["Tue, 01 Jan 2030 00:00:00 GMT", "Mon, 01 Jan 2030 00:00:00 GMT", "0", "never"]}


@dataclasses.dataclass
class Content:
    """Everything that a client stores with one version. `headers` has names in lower case."""
    body: bytes
    headers: dict
    tags: dict

    def request_headers(self):
        tagging = urllib.parse.urlencode(self.tags, quote_via=urllib.parse.quote)
        return {**self.headers, **({"x-amz-tagging": tagging} if tagging else {})}


def keys_of(number):
    """Returns the keys of a folder. Consecutive numbers cover all of KEY_SETS."""
    return [f"{number}/{key}".encode()[:MAX_KEY_BYTES].decode(errors="ignore")
            for key in KEY_SETS[number % len(KEY_SETS)]]


def draw_content(dice: random.Random):
    metadata = dice.choice([
        {}, {"large": "v" * 2043}, {"large": "é" * 1021}, {f"n{i:02}": "v" * 31 for i in range(60)},
        *[{name: dice.choice(TEXTS) for name in dice.sample(NAMES, 4)}] * 4])
    tags = dice.choice([
        {}, {"plain": "a+b=c @:/._-"}, {str(i) * 128: "v" * 256 for i in range(10)},
        {f"{i}{'k' * 127}": "é" * 256 for i in range(10)},
        *[{dice.choice(TEXTS) or "aws:a": dice.choice([*TEXTS, " a\n"]) for _ in range(3)}] * 4])
    headers = {name: dice.choice(values) for name, values in CONTENT_HEADERS.items()
               if dice.random() < 0.4}
    headers.update((f"x-amz-meta-{name}", value) for name, value in metadata.items())
    # A target downloads the largest body, and gets the others with the push.
    return Content(dice.randbytes(dice.choice([0, 1, 100, 100, 5000, 300_000])), headers, tags)
