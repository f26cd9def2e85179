"""A small asyncio service that keeps its stock in two regions.

Clients send lines such as "add tea 3" and "buy tea" over TCP. Directories stand in for the buckets.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from functools import partial
from tempfile import TemporaryDirectory

import godwit


@dataclass
class Product:
    id: str
    stock: int


class SoldOut(Exception):
    pass


def take_one(product: Product) -> Product:
    if product.stock == 0:
        raise SoldOut
    return replace(product, stock=product.stock - 1)


async def respond(store: godwit.ReplicatedStore[Product], words: list[str]) -> str:
    if len(words) == 3 and words[0] == "add" and words[2].isdigit():
        await store.save_async(Product(words[1], int(words[2])), if_absent=True)
        return "added"
    if len(words) == 2 and words[0] == "buy":
        await store.update_async(words[1], take_one)  # Concurrent buyers never share a unit.
        return "bought"
    if words == ["list"]:
        products = await store.query_async(godwit.StoreQuery(order_by="stock"))
        return ", ".join(f"{product.stock} {product.id}" for product in products)
    return "unknown request"


async def serve(
    store: godwit.ReplicatedStore[Product], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    words = (await reader.readline()).decode(errors="replace").split()
    try:
        response = await asyncio.wait_for(respond(store, words), timeout=30)
    except SoldOut:
        response = "sold out"
    except asyncio.TimeoutError:
        response = "timed out, and may have taken effect"
    except godwit.GodwitError as error:
        response = f"failed: {error.code}"
    writer.write(response.encode())
    await writer.drain()
    writer.close()


async def ask(port: int, request: str) -> str:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(f"{request}\n".encode())
    response = await reader.read()
    writer.close()
    return response.decode()


async def main(lab: str) -> None:
    store = godwit.open(f"{lab}/east", {"west": f"{lab}/west"}, mode="sync", data_dir=f"{lab}/data", item_type=Product)
    async with store, await asyncio.start_server(partial(serve, store), "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        print(await ask(port, "add tea 3"), await ask(port, "add rice 8"))
        responses = await asyncio.gather(*(ask(port, "buy tea") for _ in range(5)))
        print(responses.count("bought"), "bought,", responses.count("sold out"), "sold out")

        await store.move_primary_async(to="west")
        print(await ask(port, "buy rice"), "in the west:", await ask(port, "list"))


with TemporaryDirectory(prefix="godwit-example-") as directory:
    asyncio.run(main(directory))
