"""Finds the uses of co_await that GCC 16 miscompiles (docs/decisions/0087-gcc-16.md).

GCC moves the awaits and the temporaries of an expression to its start, even out of an operand of
&&, || or ?: that must not be evaluated. In an expression with co_await, such an operand must
therefore be *plain*: it may name variables and their fields, but not call, await or dereference.

GCC also skips the condition of a `do` loop after `continue`, if that condition has a co_await.
"""
import re

TOKEN = re.compile(r"""
    //[^\n]* | /\*.*?\*/ | ^[ ]*\#(?:\\\n|[^\n])*
  | (?P<code>R"(?P<tag>\w*)\(.*?\)(?P=tag)" | "(?:\\.|[^"\\\n])*" | \d[\w.']* | '(?:\\.|[^'\\\n])+'
           | \w+ | (?<=\s)(?:&&|\|\|)(?=\s) | -> | :: | \+\+ | -- | \S)
""", re.VERBOSE | re.DOTALL | re.MULTILINE)
CLOSER = {"(": ")", "[": "]", "{": "}"}
HEADS = {"if", "while", "for", "switch"}


class Group(list):
    """The tokens between two brackets. A token is a regular expression's match, or a Group."""

    def __init__(self, opener=None):
        super().__init__()
        self.opener = opener


def text_of(token):
    return (token.opener if isinstance(token, Group) else token).group()


def parse(text):
    stack = [Group()]
    for token in TOKEN.finditer(text):
        if token["code"] in CLOSER:
            stack[-1].append(Group(token))
            stack.append(stack[-1][-1])
        elif token["code"] in CLOSER.values() and len(stack) > 1:
            stack.pop()
        elif token["code"]:
            stack[-1].append(token)
    return stack[0]


def is_block(token):
    """Tells a block or a lambda's body from a braced initialiser, which has no statement."""
    return isinstance(token, Group) and text_of(token) == "{" and any(
        text_of(each) in (";", *HEADS, "try") for each in token)


def split(tokens, separator):
    pieces = [[]]
    for token in tokens:
        if text_of(token) == separator:
            pieces.append([])
        else:
            pieces[-1].append(token)
    return pieces


def flatten(tokens):
    """Yields the tokens of an expression, without the bodies of its lambdas."""
    for token in tokens:
        yield token
        if isinstance(token, Group) and not is_block(token):
            yield from flatten(token)


def find_await(tokens):
    return next((token for token in flatten(tokens) if text_of(token) == "co_await"), None)


def is_plain(operand):
    previous = "?"
    for token in operand:
        word, follows_value = text_of(token), re.match(r"[\w(\[>]", previous)
        if word in ("co_await", "->", "[", "++", "--") or (word in "({" and follows_value):
            return False
        if (word == "*" and not follows_value) or (isinstance(token, Group) and not is_plain(token)):
            return False
        previous = word
    return True


def has_unsafe_operand(tokens):
    for piece in split(tokens, ","):
        first = next((i for i, token in enumerate(piece) if text_of(token) in ("&&", "||", "?")), None)
        if first is not None and not is_plain(piece[first + 1:]):
            return True
    return any(has_unsafe_operand(token) for token in tokens if isinstance(token, Group) and not is_block(token))


def expressions(block):
    """Yields the full expressions of a block, and of all blocks inside it."""
    current, previous = [], ""
    for token in block:
        word = text_of(token)
        if word == "(" and previous in HEADS:
            yield from split(token, ";")
            current = []
        elif word == ";" or (is_block(token) and "[" not in map(text_of, current)):
            yield current
            current = []
        else:
            current.append(token)
        previous = word
    yield current
    for token in flatten(block):
        if is_block(token):
            yield from expressions(token)


def unsafe_loops(group):
    """Yields each `do` whose condition awaits, and whose body has a `continue`, even in an inner loop."""
    def continues(token):
        return any(map(continues, token)) if isinstance(token, Group) else text_of(token) == "continue"

    for i, token in enumerate(group):
        if isinstance(token, Group):
            yield from unsafe_loops(token)
        elif text_of(token) == "do" and continues(group[i + 1]) and find_await(group[i + 3]):
            yield token


def find_faults(text):
    """Yields the offset and the description of each fault in the C++ source `text`."""
    if "co_await" not in text:
        return
    tokens = parse(text)
    for expression in expressions(tokens):
        if (found := find_await(expression)) and has_unsafe_operand(expression):
            yield found.start(), "GCC miscompiles a conditional operand beside co_await; use a statement of its own"
    for loop in unsafe_loops(tokens):
        yield loop.start(), "GCC miscompiles `continue` in a `do` loop whose condition awaits"


UNSAFE = [
    "co_return a && co_await b();", "if (a || !co_await b()) return;", "x = a ? co_await b() : c;",
    "co_await f(p ? p->name : n);", "co_await f(p && *p == n);", "while (co_await a() && b()) {}",
    "run([&]() -> Task<void> { co_await (a ? b() : c()); });", "if (x) { co_await f(a ? T{*a} : b); }",
    "do { if (a) continue; } while (co_await b());"]
SAFE = [
    "if (a() && b()) co_await c();", "if (co_await a() && b.c) return;", "co_await f(a ? b : c, d());",
    "co_await f([&] { return a() && b(); });", "do { a(); } while (co_await b());", 'co_await f("a && b()");']


def violations(paths):
    """Yields the path, the line and the description of each fault."""
    for sample in UNSAFE + SAFE:
        if any(find_faults(f"void f() {{ {sample} }}")) != (sample in UNSAFE):
            yield "scripts/check_awaits.py", 1, f"the check misjudges `{sample}`"
    for path in paths:
        with open(path, encoding="utf-8") as file:
            text = file.read()
        for offset, description in find_faults(text):
            yield path, text.count("\n", 0, offset) + 1, description
