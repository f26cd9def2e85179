"""Saves small items to a replicated store: `save_items.py PREFIX COUNT`."""
import concurrent.futures
import os
import sys

import godwit

prefix, count = sys.argv[1], int(sys.argv[2])
with godwit.open(os.environ["PRIMARY_URL"], {"copy": os.environ["SECONDARY_URL"]}) as store:
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: store.save(b"item", id=f"{prefix}-{number}"), range(count)))
