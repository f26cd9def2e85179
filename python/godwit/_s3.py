"""Builds S3 store URLs for the engine."""

from __future__ import annotations

import os
from urllib.parse import parse_qsl, quote


def s3_url(bucket: str, region: str, prefix: str = "", endpoint: str = "") -> str:
    """Returns the URL of a bucket, or of a `prefix` in the bucket, after applying `redirected`.

    Without an endpoint, the engine resolves the endpoint as the AWS tools do.
    """
    options = {"endpoint": endpoint, "region": region}
    given = [f"{name}={quote(value, safe=':/')}" for name, value in options.items() if value]
    return redirected(f"s3://{bucket}/{prefix}" + ("?" + "&".join(given) if given else ""))


def redirected(url: str) -> str:
    """Returns `url` with the endpoint overridden by `GODWIT_S3_ENDPOINT_<REGION>`, if set.

    For example, `GODWIT_S3_ENDPOINT_US_EAST_1` can redirect that region to a test server.
    """
    place, _, query = url.partition("?")
    region = dict(parse_qsl(query)).get("region", "").upper().replace("-", "_")
    endpoint = os.environ.get(f"GODWIT_S3_ENDPOINT_{region}")
    if not place.startswith("s3://") or not endpoint:
        return url
    others = [option for option in query.split("&") if option and not option.startswith("endpoint=")]
    return f"{place}?" + "&".join([f"endpoint={quote(endpoint, safe=':/')}", *others])
