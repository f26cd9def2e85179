#!/usr/bin/env python3
"""The S3 endpoint of the real daemon, request by request: what docs/s3.md says is answered, and bad input.

gateway.py PATH/TO/godwit [unittest arguments], beside tests/support/with_rgw.sh.
"""
import base64
import collections
import datetime
import glob
import hashlib
import hmac
import os
import pathlib
import signal
import socket
import time
import unittest
import unittest.mock
import zlib
from concurrent.futures import ThreadPoolExecutor

from fault_proxy import FaultProxy
from gateway_lab import ALL_RIGHTS, GROUP, KEY, MIB, SECRET, Lab, client_of, etag_of, free_port, noise
from primary_nodes import REGIONS, Regions

SIGNED_CHUNKS = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"


def b64(digest):
    return base64.b64encode(digest).decode()


def crc32_of(body):
    return b64(zlib.crc32(body).to_bytes(4, "big"))


def frames(chunks, headers=None, trailer=""):
    """A body in aws-chunked, by AWS's page; signed where `headers` are those of a signed request."""
    if headers:
        when, previous = headers["X-Amz-Date"], headers["Authorization"][-64:]
        scope, key = f"{when[:8]}/us-east-1/s3/aws4_request", b"AWS4" + SECRET.encode()
        for part in scope.split("/"):
            key = hmac.digest(key, part.encode(), "sha256")

    def sign(kind, *hashed):
        nonlocal previous
        lines = [f"AWS4-HMAC-SHA256-{kind}", when, scope, previous, *(hashlib.sha256(each).hexdigest() for each in hashed)]
        previous = hmac.digest(key, "\n".join(lines).encode(), "sha256").hex()
        return previous
    body = b""
    for chunk in [*chunks, b""]:
        line = f"{len(chunk):x}" + (f";chunk-signature={sign('PAYLOAD', b'', chunk)}" if headers else "")
        body += line.encode() + b"\r\n" + (chunk and chunk + b"\r\n")
    if trailer:
        body += trailer.encode() + b"\r\n"
    if trailer and headers:
        body += f"x-amz-trailer-signature:{sign('TRAILER', trailer.encode() + bytes([10]))}\r\n".encode()
    return body + b"\r\n"


class AnyPrimary:
    """What holds whichever kind of store takes the writes."""

    def test_an_object_has_one_etag_in_every_region_however_it_came(self):
        self.begin(self.primary)
        for size in (0, 4096, 9 * MIB, 20 * MIB):
            body = noise(size)
            headers = self.signed("PUT", f"/bucket/put-{size}")  # without Content-MD5, which boto3 adds
            self.assertEqual(self.send("PUT", f"/bucket/put-{size}", body, headers)[0], 200)
            self.check_everywhere(f"put-{size}", body, etag_of(body))
        cases = {"one": ([77], None), "empty-end": ([5 * MIB, 0], None), "even": ([5 * MIB, 5 * MIB, 1], None), "backwards": ([5 * MIB, 5 * MIB, 9], [3, 2, 1]),
                 "uneven": ([6 * MIB, 5 * MIB + 1, 7 * MIB, 3], [2, 1, 3, 4, 2])}
        for key, (sizes, order) in cases.items():
            parts = [noise(size, seed) for seed, size in enumerate(sizes)]
            done = self.upload(key, parts, order, Metadata={"case": key}, ContentType="text/x-case")
            self.assertEqual(done["ETag"], etag_of(*parts, whole=False))
            self.check_everywhere(key, b"".join(parts), done["ETag"])
        self.assertEqual(self.rgw.head_object(Bucket=self.rgw_bucket, Key="uneven")["Metadata"]["case"], "uneven")
        head = self.s3.head_object(Bucket="bucket", Key="uneven")
        self.assertEqual((head["Metadata"], head["ContentType"]), ({"case": "uneven"}, "text/x-case"))
        self.assertEqual(self.daemon.get(GROUP + "/review")["items"], [])

    def test_an_upload_is_listed_goes_on_after_a_kill_and_takes_only_what_has_arrived(self):
        self.begin(self.primary)
        at = {"Bucket": "bucket", "Key": "dir/large"}
        at["UploadId"] = self.s3.create_multipart_upload(**at, Metadata={"kept": "yes"})["UploadId"]
        parts = {1: noise(5 * MIB), 3: b"small", 7: b"last"}
        etags = {number: self.s3.upload_part(**at, PartNumber=number, Body=body)["ETag"] for number, body in parts.items()}
        with self.refused(400, "BadDigest"):
            self.s3.upload_part(**at, PartNumber=1, Body=noise(5 * MIB, 1), ContentMD5=b64(bytes(16)))
        self.daemon.stop(signal.SIGKILL)
        self.daemon = self.start().wait_ready()
        self.assertEqual([each["UploadId"] for each in self.s3.list_multipart_uploads(Bucket="bucket")["Uploads"]],
                         [at["UploadId"]])
        self.assertEqual(self.s3.list_multipart_uploads(Bucket="bucket", Delimiter="/")["CommonPrefixes"], [{"Prefix": "dir/"}])
        pages = self.s3.get_paginator("list_parts").paginate(**at, PaginationConfig={"PageSize": 2})
        self.assertEqual({part["PartNumber"]: part["ETag"] for page in pages for part in page["Parts"]}, etags)

        def complete(*numbers, **other):
            wanted = [{"PartNumber": number, "ETag": etags.get(number, etags[1])} for number in numbers]
            return self.s3.complete_multipart_upload(**{**at, **other}, MultipartUpload={"Parts": wanted})
        for numbers, code in (((1, 2), "InvalidPart"), ((3, 1), "InvalidPartOrder"), ((1, 3, 7), "EntityTooSmall")):
            with self.refused(400, code):
                complete(*numbers)
        with self.refused(404, "NoSuchUpload"):
            complete(1, 7, Key="another")
        wanted = (1, 7)
        if self.primary == "rgw":  # which leaves out no part
            wanted, parts[3] = (1, 3, 7), noise(5 * MIB, 3)
            etags[3] = self.s3.upload_part(**at, PartNumber=3, Body=parts[3])["ETag"]
        self.check_everywhere("dir/large", b"".join(parts[number] for number in wanted), complete(*wanted)["ETag"])
        self.assertEqual(self.s3.head_object(Bucket="bucket", Key="dir/large")["Metadata"], {"kept": "yes"})
        at["UploadId"] = self.s3.create_multipart_upload(Bucket="bucket", Key=at["Key"])["UploadId"]
        self.s3.abort_multipart_upload(**at)
        with self.refused(404, "NoSuchUpload"):
            self.s3.upload_part(**at, PartNumber=1, Body=b"late")
        self.assertNotIn("Uploads", self.s3.list_multipart_uploads(Bucket="bucket"))

    def test_lists_have_any_delimiter_and_page_size(self):
        self.begin(self.primary)
        keys = ["a b+c%20&<d>", "a-1", "a-2/x", "a/b/c", "a/d", "a0", "b--c--d", "b--e", "é/ü", "\U0001f426"]
        for key in keys:
            self.put(key)
        for prefix, delimiter in (("", ""), ("", "/"), ("a", "/"), ("a/", "/"), ("", "--"), ("", "a"), ("b--", "--"),
                                  ("none", "/"), ("a//", "/"), ("../", ""), ("a0/", "/")):
            rests = [key[len(prefix):] for key in keys if key.startswith(prefix)]
            expected = sorted({prefix + ("".join(rest.partition(delimiter)[:2]) if delimiter else rest) for rest in rests})
            for call, size in (("list_objects", 1), ("list_objects_v2", 2), ("list_objects_v2", 1000)):
                found = []
                for page in self.s3.get_paginator(call).paginate(Bucket="bucket", Prefix=prefix, Delimiter=delimiter,
                                                                 PaginationConfig={"PageSize": size}):
                    found += sorted([each["Key"] for each in page.get("Contents", [])] +
                                    [each["Prefix"] for each in page.get("CommonPrefixes", [])])
                self.assertEqual(found, expected, (prefix, delimiter, call, size))

    def test_a_body_that_is_not_what_it_says_leaves_the_old_object(self):
        self.begin(self.primary)
        self.put("k", b"old")
        for body in (b"new", noise(9 * MIB)):
            framed = {"x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "x-amz-trailer": "x-amz-checksum-crc32",
                      "x-amz-decoded-content-length": str(len(body))}
            good = f"x-amz-checksum-crc32:{crc32_of(body)}"
            for said, sent, code in (
                    ({"Content-MD5": b64(bytes(16))}, body, "BadDigest"),
                    ({"x-amz-content-sha256": "0" * 64}, body, "XAmzContentSHA256Mismatch"),
                    ({"x-amz-checksum-sha1": b64(bytes(20))}, body, "BadDigest"),
                    (framed, frames([body], trailer="x-amz-checksum-crc32:AAAAAA=="), "BadDigest"),
                    (framed, frames([body]), "InvalidRequest"),
                    (framed, frames([body[1:]], trailer=good), "IncompleteBody"),
                    (framed, frames([body, b"x"], trailer=good), "IncompleteBody"),
                    (framed, frames([body], trailer=good)[:len(body)], "IncompleteBody")):
                self.assertEqual(self.send("PUT", "/bucket/k", sent, self.signed("PUT", "/bucket/k", said)), (400, code), said)
            headers = self.signed("PUT", "/bucket/k", {"x-amz-content-sha256": SIGNED_CHUNKS,
                                                       "x-amz-decoded-content-length": str(len(body))})
            spoilt = frames([body], headers).replace(b"\r\n" + body[:3], b"\r\nbad", 1)
            self.assertEqual(self.send("PUT", "/bucket/k", spoilt, headers), (400, "SignatureDoesNotMatch"))
        self.check_everywhere("k", b"old", etag_of(b"old"))
        self.put("k", b"the key is not in doubt")

    def test_a_put_that_is_cut_off_leaves_the_old_object(self):
        self.begin(self.primary)
        self.put("k", b"old")
        for is_killed in (False, True):
            connection = self.connect()
            connection.request("PUT", "/bucket/k", noise(12 * MIB),
                               {**self.signed("PUT", "/bucket/k"), "Content-Length": str(20 * MIB)})
            if is_killed:
                self.daemon.stop(signal.SIGKILL)
                self.daemon = self.start().wait_ready()
            connection.close()
            self.assertEqual(self.get("k"), b"old")
        self.assertEqual(list(self.listing_of(self.primary)), ["k"])


class OnRgw(AnyPrimary, Lab):
    primary = "rgw"

    def begin_behind_proxy(self, group=""):
        proxy = FaultProxy(os.environ["GODWIT_TEST_S3_A"])
        self.addCleanup(proxy.close)
        self.urls = {"rgw": f"s3://{self.rgw_bucket}?endpoint={proxy.endpoint}", "dir": self.urls["dir"]}
        self.begin(group=group)
        return proxy

    def test_a_store_that_refuses_is_not_taken_for_empty(self):
        proxy = self.begin_behind_proxy()
        self.put("k/1")
        proxy.rules.append(lambda method, path, _: ("status", 400, "Odd") if "/k/" in path or "prefix=k" in path else None)
        for call in (lambda: self.get("k/1"), lambda: self.s3.list_objects_v2(Bucket="bucket", Prefix="k/")):
            with self.refused(400, "InvalidRequest", "Odd"):
                call()

    def test_a_completion_whose_answer_is_lost_is_found_by_its_etag(self):
        proxy = self.begin_behind_proxy()
        lost = []

        def lose(method, path, _):
            """The look of the driver too."""
            if method == "POST" and "uploadId" in path:
                lost.append(path)
            return ("drop_after",) if lost and "/parts" in path else None
        proxy.rules.append(lose)
        parts = [noise(6 * MIB), noise(5 * MIB), b"rest"]
        with self.refused(503, "ServiceUnavailable"):
            self.upload("parts", parts)
        proxy.rules.clear()
        self.wait_for(lambda: os.path.exists(self.path("dir", "parts")), 30)  # well within late_write_window
        self.check_everywhere("parts", b"".join(parts), etag_of(*parts, whole=False))

    def test_clients_that_stall_hold_up_no_small_request_and_move_no_primary(self):
        self.begin(group="")
        self.put("large", noise(12 * MIB))
        answers = collections.Counter()
        for number in range(270):
            reader, writer = self.connect(), self.connect()
            self.addCleanup(reader.close)
            self.addCleanup(writer.close)
            reader.request("GET", "/bucket/large", None, self.signed("GET", "/bucket/large"))
            reader.answer = reader.getresponse()
            answers[reader.answer.status] += 1
            target = f"/bucket/stalled-{number}"
            writer.request("PUT", target, b"1", {**self.signed("PUT", target), "Content-Length": str(7 * MIB)})
        self.assertEqual(answers, {200: 160, 503: 110})
        self.put("small")
        self.assertEqual(self.get("small"), b"1")
        self.assertEqual(self.daemon.get(GROUP)["primary"], "rgw")

    def test_a_request_of_a_client_is_one_at_the_store(self):
        proxy = self.begin_behind_proxy()
        self.assertEqual(self.daemon.ask("POST", GROUP + "/targets/dir/pause")[0] // 100, 2)
        for size in (1, 20 * MIB):
            self.put(f"k/{size}", noise(size))
            self.assertTrue(self.get(f"k/{size}") == noise(size))
        self.s3.list_objects_v2(Bucket="bucket", Prefix="k/", Delimiter="/")
        self.assertEqual([method for method, path in proxy.requests if "/k/" in path or "prefix=k" in path],
                         ["PUT", "GET", "PUT", "GET", "GET"])


class OnRocksDb(AnyPrimary, Lab):
    primary = "rocks"


class OnDirectory(AnyPrimary, Lab):
    primary = "dir"

    def test_even_parts_are_written_once(self):
        self.begin("dir")
        at = {"Bucket": "bucket", "Key": "k"}
        at["UploadId"] = self.s3.create_multipart_upload(**at)["UploadId"]
        done = [{"PartNumber": number, "ETag": self.s3.upload_part(**at, PartNumber=number, Body=noise(size))["ETag"]}
                for number, size in ((2, 5 * MIB), (3, 10), (1, 5 * MIB))]
        [data] = glob.glob(self.path("dir", ".godwit", "uploads", "*", "data"))
        self.assertEqual(glob.glob(os.path.dirname(data) + "/part-*"), [])
        inode = os.stat(data).st_ino
        self.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": sorted(done, key=lambda each: each["PartNumber"])})
        self.assertEqual(os.stat(self.path("dir", "k")).st_ino, inode)

    def test_a_part_that_still_comes_in_does_not_reach_the_object(self):
        self.begin("dir")
        at = {"Bucket": "bucket", "Key": "k"}
        at["UploadId"] = self.s3.create_multipart_upload(**at)["UploadId"]
        target, slow = f"/bucket/k?partNumber=1&uploadId={at['UploadId']}", self.connect()
        slow.request("PUT", target, bytes(MIB), {**self.signed("PUT", target), "Content-Length": str(2 * MIB)})
        self.wait_for(lambda: os.path.getsize(*glob.glob(self.path("dir", ".godwit", "uploads", "*", "data"))))
        etag = self.s3.upload_part(**at, PartNumber=1, Body=noise(2 * MIB))["ETag"]
        done = self.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
        slow.send(bytes(MIB))
        self.assertEqual(slow.getresponse().status, 404)
        self.check_everywhere("k", noise(2 * MIB), done["ETag"])

    def test_a_key_that_it_cannot_hold_is_refused_with_the_store_and_the_reason(self):
        self.begin("dir")
        self.put("a/b")
        with self.refused(400, "InvalidRequest", f"{self.urls['dir']}: put 'a': a directory has this name"):
            self.put("a")
        for key in ("folder/", "../outside", ".godwit/group"):
            with self.refused(400, "InvalidRequest"):
                self.put(key)
        with self.refused(404, "NoSuchKey"):
            self.get("folder/")
        self.s3.delete_object(Bucket="bucket", Key="folder/")

    def test_a_key_that_no_target_can_hold_is_taken_and_holds_up_no_switchover(self):
        self.urls["rgw"] = f"file://{self.path('second')}"
        self.begin("rocks", 'mode = "semi_sync"\nkeep_versions = "1d"\n')
        for _ in range(2):
            self.put("folder/", b"")
        self.s3.delete_object(Bucket="bucket", Key="folder/")
        self.godwit("switchover", "dir", "--yes")

    def test_targets_answer_reads_while_the_primary_is_lost_and_not_replaced(self):
        self.urls.pop("rgw")
        self.begin("dir", 'mode = "sync"\nread_preference = "nearest"\n')
        self.put("k", b"there")
        self.godwit("failover", "--pause")
        os.rename(self.path("dir"), self.path("gone"))
        self.wait_for(lambda: self.daemon.get(GROUP)["primary_health"] == "unhealthy")
        self.assertEqual(self.get("k"), b"there")
        self.assertEqual(self.s3.list_objects_v2(Bucket="bucket")["KeyCount"], 1)
        os.rename(self.path("gone"), self.path("dir"))

    def test_a_restored_object_has_its_md5(self):
        self.begin("dir", 'keep_versions = "1d"\n')
        self.put("k", b"first")
        before = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
        time.sleep(0.01)
        self.put("k", b"oops")
        self.godwit("restore", "k", "--at", before)
        self.check_everywhere("k", b"first", etag_of(b"first"))

    def stage_in(self, store, options):
        """Uploads in parts to a primary that codes bodies, and so has to stage the parts."""
        self.urls[store] += ("&" if "?" in self.urls[store] else "?") + options
        self.begin(store)
        parts = [noise(5 * MIB), b"plain words " * MIB, b"rest"]
        for key, sent, order in ("parts", parts, [3, 2, 1, 2]), ("one", [b"little"], None), ("empty", [b""], None):
            etag = self.upload(key, sent, order, Metadata={"a": "b"})["ETag"]
            self.assertEqual(etag, etag_of(*sent, whole=False))
            self.check_everywhere(key, b"".join(sent), etag)
            self.assertEqual(self.s3.head_object(Bucket="bucket", Key=key)["Metadata"], {"a": "b"})
        self.put("large", noise(20 * MIB))
        self.assertTrue(self.get("large") == noise(20 * MIB))
        self.assertNotIn("Uploads", self.s3.list_multipart_uploads(Bucket="bucket"))

    def sealing(self):
        with open(os.open(self.path("keys"), os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
            file.write(f"first {b64(noise(32))}\n")
        return f"encryption_key_file={self.path('keys')}"

    def test_a_primary_that_compresses_takes_parts(self):
        self.stage_in("rocks", "compression=zstd")

    def test_a_primary_that_encrypts_takes_parts(self):
        self.stage_in("rgw", self.sealing())
        self.assertNotIn("Contents", self.rgw.list_objects(Bucket=self.rgw_bucket, Prefix=".godwit/staged/"))

    def test_staged_parts_are_encrypted_outlive_the_daemon_and_go_with_abort_or_gc(self):
        self.stage_in("dir", "compression=zstd&" + self.sealing())
        staged = lambda: [each for each in pathlib.Path(self.path("dir/.godwit/staged")).rglob("*") if each.is_file()]
        self.assertEqual(staged(), [])
        body, uploads = noise(MIB), {}
        for key in "kept", "aborted", "forgotten":
            uploads[key] = at = {"Bucket": "bucket", "Key": key}
            at["UploadId"] = self.s3.create_multipart_upload(**at)["UploadId"]
            self.assertEqual(self.s3.upload_part(**at, PartNumber=7, Body=body)["ETag"], etag_of(body))
        for each in staged():
            for secret in body[:32], etag_of(body)[1:-1].encode():
                self.assertNotIn(secret, str(each).encode() + each.read_bytes())
        self.daemon.stop(signal.SIGKILL)
        self.begin("dir")
        listed = self.s3.list_multipart_uploads(Bucket="bucket")["Uploads"]
        self.assertEqual({each["Key"]: each["UploadId"] for each in listed},
                         {key: at["UploadId"] for key, at in uploads.items()})
        self.s3.abort_multipart_upload(**uploads["aborted"])
        for at in uploads["aborted"], {**uploads["kept"], "Key": "other"}, {**uploads["kept"], "UploadId": b"dir/../..".hex()}:
            with self.refused(404, "NoSuchUpload"):
                self.s3.upload_part(**at, PartNumber=1, Body=b"1")
        done = {"Parts": [{"PartNumber": 7, "ETag": etag_of(body)}]}
        self.s3.complete_multipart_upload(**uploads["kept"], MultipartUpload=done)
        self.check_everywhere("kept", body, etag_of(body, whole=False))
        self.assertEqual(len(staged()), 3)
        self.godwit("gc", self.urls["dir"], "--older-than", "0s")
        self.assertEqual(staged(), [])


class Objects(Lab):
    def test_metadata_ranges_and_conditions_of_reads(self):
        self.begin("dir")
        said = {"ContentType": "text/plain", "CacheControl": "no-store", "ContentEncoding": "gzip", "Metadata": {"a": "b  c"}}
        etag = self.put("k", b"0123456789", Tagging="x=1&y=two%20words", **said)["ETag"]
        head = self.s3.head_object(Bucket="bucket", Key="k")
        self.assertEqual({name: head[name] for name in said}, said)
        self.assertEqual(self.s3.get_object_tagging(Bucket="bucket", Key="k")["TagSet"],
                         [{"Key": "x", "Value": "1"}, {"Key": "y", "Value": "two words"}])
        for wanted, body in (("2-4", b"234"), ("7-", b"789"), ("-2", b"89"), ("8-99", b"89"), ("-99", b"0123456789"),
                             ("4-2", b"0123456789")):
            self.assertEqual(self.get("k", Range=f"bytes={wanted}"), body)
        for wanted in ("10-", "-0"):
            with self.refused(416, "InvalidRange"):
                self.get("k", Range=f"bytes={wanted}")
        for version, answer in ((etag, (206, b"0")), ('"other"', (200, b"0123456789"))):
            headers = self.signed("GET", "/bucket/k", {"Range": "bytes=0-0", "If-Range": version})
            self.assertEqual(self.send("GET", "/bucket/k", None, headers), answer)
        before = head["LastModified"] - datetime.timedelta(seconds=1)
        self.get("k", IfMatch=etag, IfNoneMatch='"other"', IfUnmodifiedSince=before)
        for condition in ({"IfMatch": '"other"'}, {"IfUnmodifiedSince": before}):
            with self.refused(412, "PreconditionFailed"):
                self.get("k", **condition)
        for condition in ({"IfNoneMatch": etag}, {"IfModifiedSince": head["LastModified"]}):
            with self.refused(304, "304"):
                self.get("k", **condition)
        for metadata, code in (({"godwit-write": "forged"}, "InvalidArgument"), ({"long": "x" * 2048}, "MetadataTooLarge")):
            with self.refused(400, code):
                self.put("k", Metadata=metadata)

    def test_copies_and_deletions(self):
        self.begin()
        body = noise(6 * MIB)
        self.put("a b+é", body, Metadata={"of": "source"})
        source = {"CopySource": {"Bucket": "bucket", "Key": "a b+é"}, "Bucket": "bucket"}
        self.s3.copy_object(**source, Key="kept", Metadata={"of": "copy"})
        self.s3.copy_object(**source, Key="a b+é", Metadata={"of": "copy"}, MetadataDirective="REPLACE")
        self.assertEqual([self.s3.head_object(Bucket="bucket", Key=key)["Metadata"]["of"] for key in ("kept", "a b+é")],
                         ["source", "copy"])
        self.check_everywhere("kept", body, etag_of(body))
        with self.refused(412, "PreconditionFailed"):
            self.s3.copy_object(**source, Key="no", CopySourceIfMatch='"other"')
        upload = self.s3.create_multipart_upload(Bucket="bucket", Key="part")["UploadId"]
        part = self.s3.upload_part_copy(**source, Key="part", UploadId=upload, PartNumber=1, CopySourceRange="bytes=3-9")
        self.assertEqual(part["CopyPartResult"]["ETag"], etag_of(body[3:10]))
        keys = ["a b+é", "kept", "never <there>", ".godwit/group"]
        answer = self.s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": key} for key in keys]})
        self.assertEqual([each["Key"] for each in answer["Deleted"] + answer["Errors"]], keys)
        self.assertEqual([self.listing_of(store) for store in self.urls], [{}] * 3)

    def test_of_writes_with_a_condition_one_wins_in_each_topology(self):
        def put_if(condition):
            return self.send("PUT", "/bucket/lock", os.urandom(8), self.signed("PUT", "/bucket/lock", condition))[0]
        for topology in ("primary_replica", "multi_primary", "leaderless"):
            self.setUp()
            self.begin("rgw" if topology == "primary_replica" else None, f'topology = "{topology}"\n')
            self.assertEqual(put_if({"If-Match": '"none"'}), 404)
            with ThreadPoolExecutor(6) as pool:
                self.assertEqual(sorted(pool.map(put_if, [{"If-None-Match": "*"}] * 6)), [200] + [412] * 5)
                etag = self.s3.head_object(Bucket="bucket", Key="lock")["ETag"]
                self.assertEqual(sorted(pool.map(put_if, [{"If-Match": etag}] * 6)), [200] + [412] * 5)
            parts = [noise(5 * MIB), b"rest"]
            self.check_everywhere("parts", b"".join(parts), self.upload("parts", parts)["ETag"])
            self.assertEqual(self.daemon.stop(), 0)

    def test_frames_and_checksums_are_checked_and_not_stored(self):
        self.begin(tls=True)
        chunks = [noise(70_000), noise(3)]
        body = b"".join(chunks)
        trailer = f"x-amz-checksum-crc32:{crc32_of(body)}"
        for payload in (SIGNED_CHUNKS, SIGNED_CHUNKS + "-TRAILER", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"):
            said = {"x-amz-content-sha256": payload, "x-amz-decoded-content-length": str(len(body)),
                    "Content-Encoding": "aws-chunked,br"}
            if "TRAILER" in payload:
                said["x-amz-trailer"] = "x-amz-checksum-crc32"
            headers = self.signed("PUT", f"/bucket/{payload}", said)
            sent = frames(chunks, "UNSIGNED" not in payload and headers, trailer * ("TRAILER" in payload))
            self.assertEqual(self.send("PUT", f"/bucket/{payload}", iter([sent[:5], sent[5:]]), headers)[0], 200)
            self.check_everywhere(payload, body, etag_of(body))
            self.assertEqual(self.rgw.head_object(Bucket=self.rgw_bucket, Key=payload)["ContentEncoding"], "br")
        # The check values of the catalogues of CRCs, and Python's own.
        sums = {"crc32": "cbf43926", "crc32c": "e3069283", "crc64nvme": "ae8b14860a799888",
                **{name: hashlib.new(name, b"123456789").hexdigest() for name in ("sha1", "sha256")}}
        for name, digest in sums.items():
            headers = self.signed("PUT", "/bucket/k", {f"x-amz-checksum-{name}": b64(bytes.fromhex(digest))})
            self.assertEqual(self.send("PUT", "/bucket/k", b"123456789", headers)[0], 200, name)
            self.assertEqual(self.send("PUT", "/bucket/k", b"123456780", headers), (400, "BadDigest"), name)

    def test_what_is_not_built_says_so(self):
        self.begin("dir")
        self.put("k", b"stays")
        at = {"Bucket": "bucket", "Key": "k"}
        for call in (lambda: self.s3.put_object_acl(**at, ACL="private"), lambda: self.put("k", ACL="public-read"),
                     lambda: self.s3.delete_object_tagging(**at), lambda: self.s3.delete_object(**at, VersionId="1"),
                     lambda: self.put("k", ServerSideEncryption="AES256"), lambda: self.get("k", PartNumber=1),
                     lambda: self.s3.list_object_versions(Bucket="bucket"), lambda: self.s3.delete_bucket_policy(Bucket="bucket")):
            with self.refused(501, "NotImplemented"):
                call()
        self.assertEqual(self.get("k"), b"stays")

    def test_without_enough_stores_writes_are_told_to_come_again_and_reads_go_on(self):
        self.urls.pop("rgw")
        self.begin("rocks")
        self.put("k", b"old")
        self.spoil("dir")
        connection = self.connect()
        self.addCleanup(connection.close)
        connection.request("PUT", "/bucket/new", b"1", self.signed("PUT", "/bucket/new"))
        answer = connection.getresponse()
        self.assertEqual((answer.status, answer.getheader("Retry-After")), (503, "1"))
        self.assertIn(b"1 of 2 stores have the write", answer.read())
        self.assertEqual(self.get("k"), b"old")
        self.assertIn(answer.getheader("x-amz-request-id"), self.daemon.log())


class Access(Lab):
    def raw(self, text):
        """All that is answered until the daemon closes the connection."""
        with socket.create_connection(("127.0.0.1", self.s3_port), timeout=20) as connection:
            connection.sendall(text.encode())
            return connection.makefile("rb").read()

    def head_of(self, method, target, headers):
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        return f"{method} {target} HTTP/1.1\r\nHost: 127.0.0.1:{self.s3_port}\r\n{lines}"

    def test_strangers_are_refused_before_their_bodies(self):
        self.begin("dir")
        good = self.signed("PUT", "/bucket/k")
        with unittest.mock.patch("botocore.auth.datetime") as clock:
            clock.datetime.utcnow.return_value = datetime.datetime.utcnow() - datetime.timedelta(minutes=16)
            late = self.signed("PUT", "/bucket/k")
        for headers, code in (({}, b"AccessDenied"), (late, b"RequestTimeTooSkewed"),
                              ({**good, "Authorization": good["Authorization"].replace(KEY, "other")}, b"InvalidAccessKeyId"),
                              (self.signed("PUT", "/bucket/other"), b"SignatureDoesNotMatch"),
                              ({**good, "x-amz-copy-source": "bucket/secret"}, b"AccessDenied")):
            answer = self.raw(self.head_of("PUT", "/bucket/k", headers) + "Expect: 100-continue\r\nContent-Length: 9\r\n\r\n")
            self.assertTrue(answer.startswith(b"HTTP/1.1 403") and code in answer, answer)

    def test_what_is_no_http_ends_the_connection(self):
        self.begin("dir")
        head = self.head_of("PUT", "/bucket/k", self.signed("PUT", "/bucket/k", {
            "x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "x-amz-decoded-content-length": "1"}))
        for rest in ("Content-Length: 1\r\nContent-Length: 2\r\n\r\n", "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
                     "Transfer-Encoding: chunked\r\n\r\nzz\r\n", "Content-Length: 0\r\nFolded: a\r\n b\r\n\r\n"):
            answer = self.raw(head + rest)
            self.assertTrue(answer.startswith(b"HTTP/1.1 400") and b"Connection: close" in answer, (rest, answer))
        empty = self.head_of("PUT", "/bucket/k", self.signed("PUT", "/bucket/k"))
        answer = self.raw(empty + "Expect: 100-continue\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        self.assertTrue(answer.startswith(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200"), answer)

    def test_links_of_both_versions_do_what_was_signed_until_they_expire(self):
        self.begin("dir")
        for version in ("s3", "s3v4"):
            signer = client_of(self.endpoint, signature_version=version)

            def link(call, seconds=60, **more):
                url = signer.generate_presigned_url(call, {"Bucket": "bucket", "Key": "a b+é", **more}, seconds)
                return url.removeprefix(self.endpoint)
            self.assertEqual(self.send("PUT", link("put_object"), version.encode())[0], 200)
            self.assertEqual(self.send("GET", link("get_object", ResponseContentType="a/b c")), (200, version.encode()))
            self.assertEqual(self.send("DELETE", link("get_object")), (403, "SignatureDoesNotMatch"))
            self.assertEqual(self.send("GET", link("get_object") + "&tagging"), (403, "SignatureDoesNotMatch"))
            self.assertEqual(self.send("PUT", link("put_object"), b"", {"x-amz-copy-source": "bucket/x"})[0], 403)
            short = link("get_object", 1)
            self.wait_for(lambda: self.send("GET", short) == (403, "AccessDenied"), 10)

    def test_the_host_that_the_client_knows_counts(self):
        self.begin("dir", s3='domain = "s3.example.com"\n')
        self.put("k")
        for host, target in (("bucket.s3.example.com:8443", "/k"), ("s3.example.com", "/bucket/k")):
            headers = self.signed("GET", target, host=host)
            self.assertEqual(self.send("GET", target, None, {**headers, "Host": host}), (200, b"1"))
            self.assertEqual(self.send("GET", target, None, {**headers, "X-Forwarded-Host": host}), (200, b"1"))
            self.assertEqual(self.send("GET", target, None, headers)[0], 403)

    def test_a_key_has_its_rights_in_its_buckets_and_a_reload_changes_them(self):
        limited = '[s3.buckets.part]\ngroup = "g"\nprefix = "p/"\n[s3.keys.writer]\nsecret_key = "s"\nwrite = ["part"]\n'
        self.begin("dir", more=limited)
        writer = client_of(self.endpoint, "writer", "s")
        self.put("secret")
        writer.put_object(Bucket="part", Key="k", Body=b"2")
        self.assertEqual(self.get("p/k"), b"2")
        self.assertEqual([each["Key"] for each in self.s3.list_objects_v2(Bucket="part")["Contents"]], ["k"])
        self.assertEqual([each["Name"] for each in writer.list_buckets()["Buckets"]], ["part"])
        for call in (lambda: writer.get_object(Bucket="part", Key="k"), lambda: writer.delete_object(Bucket="part", Key="k"),
                     lambda: writer.list_objects(Bucket="part"), lambda: writer.put_object(Bucket="bucket", Key="k"),
                     lambda: writer.copy_object(Bucket="part", Key="k", CopySource="bucket/secret"),
                     lambda: self.s3.create_bucket(Bucket="new"), lambda: self.s3.delete_bucket(Bucket="part")):
            with self.refused(403, "AccessDenied"):
                call()
        self.write_config("dir", more=limited.replace("write =", "read ="))
        self.assertEqual(self.daemon.ask("POST", "/api/v1/reload")[0], 200)
        writer.get_object(Bucket="part", Key="k")
        with self.refused(403, "AccessDenied", "may not write in 'part'"):
            writer.put_object(Bucket="part", Key="k")

    def test_clients_make_buckets_where_the_config_allows_it(self):
        self.begin("dir", s3='new_buckets_in = "g"\nregion = "sgp1"\n')
        with self.refused(404, "NoSuchBucket"):
            self.put("k")
        with self.refused(400, "InvalidBucketName"):
            self.s3.create_bucket(Bucket="_buckets")
        self.s3.create_bucket(Bucket="bucket", CreateBucketConfiguration={"LocationConstraint": "sgp1"})
        self.put("k")
        self.assertEqual(self.s3.get_bucket_location(Bucket="bucket")["LocationConstraint"], "sgp1")
        self.assertEqual([each["Name"] for each in self.s3.list_buckets()["Buckets"]], ["bucket"])
        self.assertEqual(list(self.listing_of("rgw")), ["_buckets/bucket", "bucket/k"])
        with self.refused(409, "BucketNotEmpty"):
            self.s3.delete_bucket(Bucket="bucket")
        self.s3.delete_object(Bucket="bucket", Key="k")
        self.s3.delete_bucket(Bucket="bucket")
        with self.refused(404, "NoSuchBucket"):
            self.get("k")


class ADaemonInEachRegion(Regions):
    upload, refused = Lab.upload, Lab.refused

    def start(self, region, edit=None):
        port = self.s3_ports.setdefault(region, free_port())
        section = (f'[s3]\nlisten = "127.0.0.1:{port}"\n[s3.buckets.bucket]\ngroup = "documents"\n'
                   f'[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\n{ALL_RIGHTS}')
        super().start(region, lambda text: text + section)

    def test_any_daemon_takes_any_request_of_an_upload_and_a_failover_ends_it(self):
        self.s3_ports = {}
        self.begin()
        sgp1, nyc3, fra1 = (client_of(f"http://127.0.0.1:{self.s3_ports[region]}") for region in REGIONS)
        at, parts, large = {"Bucket": "bucket", "Key": "parts"}, [noise(6 * MIB), noise(5 * MIB), b"end"], noise(17 * MIB)
        upload = {**at, "UploadId": nyc3.create_multipart_upload(**at, Metadata={"a": "b"})["UploadId"]}
        done = [{"PartNumber": number, "ETag": client.upload_part(**upload, PartNumber=number, Body=parts[number - 1])["ETag"]}
                for number, client in enumerate((fra1, sgp1, nyc3), 1)]
        fra1.complete_multipart_upload(**upload, MultipartUpload={"Parts": done})
        nyc3.put_object(Bucket="bucket", Key="large", Body=large)
        with self.refused(400, "BadDigest"):
            nyc3.put_object(Bucket="bucket", Key="large", Body=large[1:], ContentMD5=b64(bytes(16)))
        upload["UploadId"] = nyc3.create_multipart_upload(**at)["UploadId"]
        self.assertEqual(len(fra1.list_multipart_uploads(Bucket="bucket")["Uploads"]), 1)
        self.wait_well()
        self.end("sgp1")
        self.wait(lambda: self.put("nyc3", "after") == 200)
        with self.refused(404, "NoSuchUpload", "sgp1"):
            nyc3.upload_part(**upload, PartNumber=1, Body=b"late")
        for key, body, etag in (("parts", b"".join(parts), etag_of(*parts, whole=False)), ("large", large, etag_of(large))):
            got = fra1.get_object(Bucket="bucket", Key=key)
            self.assertEqual((got["ETag"], got["Body"].read() == body), (etag, True))
        self.assertEqual(fra1.head_object(**at)["Metadata"]["a"], "b")


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # boto3 leaves its connections open
