"""Compares the events of a key with the history of its clients."""
import itertools

from chaos.gateway_clients import etag_of, etag_of_parts
from chaos.load import make_body
from chaos.guarantees import SIZES
from support.linearizability import Kind, Outcome


def check_events(records, history, may_lose_writes):
    """Yields the problems in `records`. The last operation of `history` is the final read.

    With `may_lose_writes`, only the final value needs an event, and set-aside writes may follow it.
    """
    puts = {each.value: each for each in history if each.kind is Kind.PUT}
    values = {}  # by ETag
    for value, size in itertools.product(puts, set(SIZES)):
        body = make_body(value, size)
        values[etag_of(body)] = values[etag_of_parts([body])] = value
    etags = [record["s3"]["object"].get("eTag") for record in records]
    states = [None, *(etag and values.get(etag, etag) for etag in etags)]
    for value in filter(None, states):
        if value not in puts or puts[value].outcome not in (Outcome.OK, Outcome.UNKNOWN):
            yield f"{value} had no effect, but is in {states}"
    # Each successful operation must find its state no earlier than the operations before it.
    placed = []
    for operation in sorted(history, key=lambda each: each.start):
        if may_lose_writes or operation.outcome is not Outcome.OK:
            continue
        earliest = max((index for end, index in placed if end < operation.start), default=0)
        if operation.value in states[earliest:]:
            placed.append((operation.end, states.index(operation.value, earliest)))
        else:
            yield f"{operation} is not announced in order: {states}"
    if history[-1].value not in (states if may_lose_writes else states[-1:]):
        yield f"the final value is not the last of {states}"
