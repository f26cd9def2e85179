"""Sends the same everyday requests to a MinIO, and to the godwit that has adopted that MinIO.

Each difference in the status or in the visible result must appear in the output of a dry run.
"""
import contextlib
import hashlib
import http.client
import json
import re
import shutil
import subprocess

import botocore.auth
import botocore.awsrequest
import botocore.credentials

from support.gateway import b64, client_of
from support.migration import UNTIL, adopt, policy, service_url, statement, when_served, write_iam_export
from support.minio import Minio
from support.vendors import credentials_of
from support.wait import DEFAULT_TIMEOUT, eventually

SECRET = "a-secret-of-sufficient-length"
BUCKETS = ("app", "web", "docs", "vault")
POLICIES = {
    "app": policy(statement("Allow", ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:ListBucket"], "*")),
    "tenant": policy(statement("Allow", "s3:*", "app/${aws:username}/*"),
                     statement("Allow", "s3:GetObject", "web/*/private/*.jpg"),
                     statement("Allow", "s3:ListBucket", "app",
                               Condition={"StringLike": {"s3:prefix": "${aws:username}/*"}})),
    "careful": policy(statement("Allow", "s3:*", "*"), statement("Deny", "s3:DeleteObject", "*"),
                      statement("Deny", "s3:*", "vault*"))}
# Each of these users has the policy of the same name.
USERS = ("readwrite", "readonly", "writeonly", *POLICIES)
# The service accounts, with their users and their own policies.
ACCOUNTS = {"of-root": (Minio.ACCESS_KEY, None), "of-careful": ("careful", "app")}
CLIENTS = (*USERS, *ACCOUNTS, "anonymous")

TAGGING = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
PAGE = {"Origin": "https://app.example.com"}
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
ROLE = "Action=AssumeRole&Version=2011-06-15&RoleSessionName=test"
# The name, the request line, and optionally the headers and the body. "@" stands for the client's
# name, "$UPLOAD" and "$ETAG" for values in earlier responses, and "$OLD" for the key's first version.
REQUESTS = [
    ("list buckets", "GET /"),
    ("head bucket", "HEAD /app"),
    ("location", "GET /app?location"),
    ("list", "GET /app?list-type=2&prefix=shared"),
    ("list own", "GET /app?delimiter=%2F&prefix=@%2F"),
    ("list public", "GET /web?list-type=2&prefix=u1"),
    ("list missing", "GET /missing?list-type=2"),
    ("get", "GET /app/shared"),
    ("get own", "GET /app/@/old"),
    ("head", "HEAD /app/@/old"),
    ("get missing", "GET /app/@/missing"),
    ("range", "GET /app/@/old", {"Range": "bytes=1-2"}),
    ("revalidate", "GET /app/@/old", {"If-None-Match": f'"{hashlib.md5(b"old").hexdigest()}"'}),
    ("checksum", "GET /app/shared", {"x-amz-checksum-mode": "ENABLED"}),
    ("attributes", "GET /app/@/old?attributes", {"x-amz-object-attributes": "ObjectSize"}),
    ("public", "GET /web/u1/pictures/a.jpg"),
    ("not public", "GET /web/u1/private/a.jpg"),
    ("public missing", "GET /web/u1/pictures/missing"),
    ("cache buster", "GET /web/u1/pictures/a.jpg?1700000000&v=4.6"),
    ("download link", "GET /web/u1/pictures/a.jpg?response-content-disposition=attachment"),
    ("from a page", "GET /web/u1/pictures/a.jpg", PAGE),
    ("preflight", "OPTIONS /app/@/new", {**PAGE, "Access-Control-Request-Method": "PUT",
                                         "Access-Control-Request-Headers": "content-type"}),
    ("put", "PUT /app/@/new", PAGE, "new"),
    ("put if absent", "PUT /app/@/old", {"If-None-Match": "*"}, "new"),
    ("put folder", "PUT /app/@/folder/"),
    ("put with tags", "PUT /app/@/tagged", {"x-amz-tagging": "a=b"}, "new"),
    ("put into public", "PUT /web/inbox/@", {}, "new"),
    *((f"put {acl}", f"PUT /app/@/{acl}", {"x-amz-acl": acl}, "new")
      for acl in ("public-read", "public-read-write", "authenticated-read")),
    ("get after acl", "GET /app/readwrite/public-read"),
    ("get acl", "GET /app/@/old?acl"),
    ("set acl", "PUT /app/@/old?acl", {"x-amz-acl": "private"}),
    ("copy", "PUT /app/@/copy", {"x-amz-copy-source": "/app/@/old"}),
    ("copy tagged", "PUT /app/@/copy2", {"x-amz-copy-source": "/app/shared"}),
    ("set tags", "PUT /app/@/old?tagging", {}, TAGGING),
    ("get tags", "GET /app/shared?tagging"),
    ("start upload", "POST /app/@/large?uploads"),
    ("upload part", "PUT /app/@/large?partNumber=1&uploadId=$UPLOAD", {}, "part"),
    ("list parts", "GET /app/@/large?uploadId=$UPLOAD"),
    ("list uploads", "GET /app?prefix=@%2Flarge&uploads"),
    ("complete", "POST /app/@/large?uploadId=$UPLOAD", {}, "<CompleteMultipartUpload><Part><PartNumber>1"
     "</PartNumber><ETag>$ETAG</ETag></Part></CompleteMultipartUpload>"),
    ("start another", "POST /app/@/aborted?uploads"),
    ("abort", "DELETE /app/@/aborted?uploadId=$UPLOAD"),
    ("delete", "DELETE /app/@/new"),
    ("delete batch", "POST /app?delete", {}, "<Delete><Object><Key>@/copy</Key></Object></Delete>"),
    ("list afterwards", "GET /app?list-type=2&prefix=@%2F"),
    ("get versioning", "GET /docs?versioning"),
    ("list versions", "GET /docs?prefix=@&versions"),
    ("get version", "GET /docs/@?versionId=$OLD"),
    ("delete version", "DELETE /docs/@?versionId=$OLD"),
    ("set versioning", "PUT /docs?versioning", {},
     "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
    ("get lock", "GET /vault?object-lock"),
    ("get retention", "GET /vault/@?retention"),
    ("delete locked", "DELETE /vault/@?versionId=$OLD"),
    ("release hold", "PUT /vault/@?legal-hold", {}, "<LegalHold><Status>OFF</Status></LegalHold>"),
    ("extend retention", "PUT /vault/@?retention", {},
     "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2091-01-01T00:00:00Z</RetainUntilDate></Retention>"),
    ("bypass governance", "DELETE /vault/@?versionId=$OLD", {"x-amz-bypass-governance-retention": "true"}),
    ("get policy", "GET /web?policy"),
    ("delete policy", "DELETE /docs?policy"),
    ("get lifecycle", "GET /app?lifecycle"),
    ("tag bucket", "PUT /app?tagging", {}, TAGGING),
    ("create existing", "PUT /app"),
    ("create bucket", "PUT /new-@"),
    ("publish in new bucket", "PUT /new-@/k", {"x-amz-acl": "public-read"}, "new"),
    ("unsigned get in new bucket", "GET /new-@/k"),
    ("preflight in new bucket", "OPTIONS /new-@/k", {**PAGE, "Access-Control-Request-Method": "PUT"}),
    ("empty new bucket", "DELETE /new-@/k"),
    ("delete bucket", "DELETE /new-@"),
    ("delete full bucket", "DELETE /app"),
    ("assume role", "POST /", FORM, ROLE + "&RoleArn=arn:xxx:xxx:xxx:xxxx&ExternalId=unused"),
    ("assume role for a day", "POST /", FORM, ROLE + "&DurationSeconds=86400"),
]
# The expected differences: a pattern for "CLIENT, REQUEST: MINIO -> GODWIT", and the dry run's words.
REPORTED = {
    ", checksum: ok shared .+ -> ok shared$": "existing objects lose their additional checksums",
    ", preflight in new bucket: ok.* -> 403": "new buckets: browsers need CORS rules",
    "^anonymous, download link: ok.* -> 400": "response-* parameters need a signature",
    ", list buckets: 403 -> ok$": "may be empty instead of 403",
    ", create existing: 409 -> ok$": "an existing bucket gets 200",
    ", delete batch: ok AccessDenied .* -> 403": "a client that may delete nothing gets 403",
    ", (delete locked|bypass governance): 400 -> 403": "locked versions: a delete gets 403",
    "(^anonymous, |, unsigned ).*(bucket|list missing): 403 -> 404": "an unsigned request gets 404",
    ", assume role for a day: .* -> 400": "credentials last at most 12 hours",
    "^anonymous, assume role: 400 -> 403": "an unsigned call gets 403",
    "^of-.*, assume role: 403 -> ok$": "service accounts can get them too"}


def add_objects(s3):
    """Returns the ID of the first version of each path."""
    for name in BUCKETS:
        s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=name == "vault")
    s3.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Enabled"})
    s3.put_bucket_policy(Bucket="web", Policy=policy(
        statement("Allow", "s3:GetObject", "web/*/pictures/*", Principal="*"),
        statement("Allow", "s3:PutObject", "web/inbox/*", Principal="*")))
    s3.put_object(Bucket="app", Key="shared", Body=b"shared", ChecksumAlgorithm="SHA256", Tagging="team=web")
    for folder in ("pictures", "private"):
        s3.put_object(Bucket="web", Key=f"u1/{folder}/a.jpg", Body=folder.encode())
    lock = {"ObjectLockLegalHoldStatus": "ON", "ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": UNTIL}
    first = {}
    for name in CLIENTS:
        s3.put_object(Bucket="app", Key=f"{name}/old", Body=b"old")
        first[f"/vault/{name}"] = s3.put_object(Bucket="vault", Key=name, **lock)["VersionId"]
        first[f"/docs/{name}"] = s3.put_object(Bucket="docs", Key=name, Body=b"first")["VersionId"]
        s3.put_object(Bucket="docs", Key=name, Body=b"second")
    return first


def add_users(minio, mc, home):
    """Returns the path of MinIO's export. One import is much cheaper than a command for each user."""
    policies = {name: json.loads(text) for name, text in POLICIES.items()}
    write_iam_export(
        home / "users.zip", policies=policies, user_mappings={name: {"policy": name} for name in USERS},
        users={name: {"secretKey": SECRET, "status": "enabled"} for name in USERS},
        svcaccts={name: {"parent": user, "accessKey": name, "secretKey": SECRET, "status": "on",
                         "sessionPolicy": policies.get(own)} for name, (user, own) in ACCOUNTS.items()})
    host = minio.url.replace("//", f"//{minio.ACCESS_KEY}:{minio.SECRET_KEY}@")
    for arguments in (["import", "old", "users.zip"], ["export", "old"]):
        subprocess.run([mc, "admin", "cluster", "iam", *arguments], cwd=home, check=True, capture_output=True,
                       env={"HOME": str(home), "MC_HOST_old": host})
    return home / "old-iam-info.zip"


def send(url, client, line, headers, body):
    method, target = line.split()
    request = botocore.awsrequest.AWSRequest(method, url + target, headers, body)
    if body:
        request.headers["Content-MD5"] = b64(hashlib.md5(body).digest())
    if client != "anonymous" and method != "OPTIONS":
        signer, service = (botocore.auth.SigV4Auth, "sts") if line == "POST /" else (botocore.auth.S3SigV4Auth, "s3")
        signer(botocore.credentials.Credentials(client, SECRET), service, "us-east-1").add_auth(request)
    with contextlib.closing(http.client.HTTPConnection(url.split("//")[1], timeout=DEFAULT_TIMEOUT)) as connection:
        connection.request(method, target, body, dict(request.headers))
        response = connection.getresponse()
        return response, response.read().decode()


def outcome(response, text):
    """Returns the status and what the client learns, apart from the wording of an error."""
    if response.status >= 300:
        return str(response.status)
    seen = sorted(re.findall("<(?:Name|Key|Code|Status|Mode)>(.*?)<", text)) if text[:1] in "<{" else [text]
    seen += [response.getheader(name) for name in (
        "Access-Control-Allow-Origin", "Access-Control-Allow-Credentials", "x-amz-checksum-sha256")]
    return " ".join(["ok", *filter(None, seen)])


def send_all(url, first_versions):
    """Returns the outcomes by "CLIENT, REQUEST"."""
    outcomes = {}
    for client in CLIENTS:
        values = {"@": client, "$UPLOAD": "none", "$ETAG": "none"}

        def fill(text):
            return re.sub(r"@|\$[A-Z]+", lambda found: values[found[0]], text)

        for name, line, headers, body in (each + ({}, "")[len(each) - 2:] for each in REQUESTS):
            values["$OLD"] = first_versions.get(fill(re.split("[ ?]", line)[1]))
            response, text = send(url, "anonymous" if name.startswith("unsigned") else client, fill(line),
                                  {header: fill(value) for header, value in headers.items()}, fill(body).encode())
            if name.startswith("start") and response.status == 200:
                values["$UPLOAD"] = re.search("<UploadId>(.*?)<", text)[1]
            values["$ETAG"] = response.getheader("ETag", values["$ETAG"])
            outcomes[f"{client}, {name}"] = outcome(response, text)
    return outcomes


def test_each_difference_from_minio_is_reported_by_a_dry_run(godwit, daemon, minio, tool, tmp_path):
    first_versions = add_objects(client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY))
    export = add_users(minio, tool("mc"), tmp_path)
    data, snapshot = minio.home / "minio", tmp_path / "snapshot"
    minio.kill()
    shutil.copytree(data, snapshot)
    minio.start()
    for name in (*POLICIES, *ACCOUNTS):  # MinIO loads its users in the background.
        eventually(lambda: send(minio.url, name, f"GET /app/{name}/old", {}, b"")[0].status == 200)
    before = send_all(minio.url, first_versions)
    minio.kill()
    shutil.rmtree(data)
    shutil.move(snapshot, data)
    minio.start()

    import_keys = ("key", "import", "--minio", export, "--root-user", minio.ACCESS_KEY)
    report = godwit("doctor", service_url(minio), env=credentials_of(minio), expect=None).stdout
    report += godwit(*import_keys, "--dry-run", expect=None).stdout
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))
    for name in BUCKETS:
        when_served(s3.list_objects_v2, Bucket=name)
    daemon.wait_settled().cli(*import_keys, expect=1)
    after = send_all(s3.meta.endpoint_url, first_versions)

    assert len(after) >= 200
    assert all(before[f"{name}, put"].startswith("ok") for name in (*POLICIES, *ACCOUNTS))
    differences = [f"{name}: {before[name]} -> {now}" for name, now in after.items() if now != before[name]]
    unreported = [line for line in differences if not any(re.search(pattern, line) for pattern in REPORTED)]
    assert not unreported, "\n".join(unreported)
    for pattern, words in REPORTED.items():
        assert words in report and any(re.search(pattern, line) for line in differences), pattern
