"""Single sign-on and temporary credentials (docs/guides/identity.md)."""
import contextlib
import hmac
import json
import signal
import subprocess
import time
import urllib.parse

import boto3
import botocore.config
import botocore.exceptions
import jwt
import pytest
import urllib3
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from chaos.cluster import Clock
from support.browser import ENTER, Page, open_browser
from support.daemon import CONNECTION_ERRORS, GROUP
from support.gateway import KEY, KEY_SECTION, SECRET, raises_s3_error
from support.identity import PACKAGE, SERVICE_ACCOUNT, OidcProvider, new_rsa_key
from support.kubernetes import Kubernetes
from support.programs import require
from support.sharded import TOKEN, Node, ShardedGroup
from support.wait import DEFAULT_TIMEOUT, eventually

APP = {"AccessKeyId": "app", "SecretAccessKey": "the-secret-of-the-app"}
OWNER = {"AccessKeyId": KEY, "SecretAccessKey": SECRET}
GRANT = f"sub={SERVICE_ACCOUNT} -> key:app"
CLUSTER_SECRET = "5e" * 32
S3_ERRORS = (botocore.exceptions.ClientError,)


@pytest.fixture
def oidc():
    if not PACKAGE.exists():
        pytest.skip("oidc-provider is missing: run scripts/setup")
    with contextlib.closing(OidcProvider()) as provider:
        yield provider


@pytest.fixture
def node(build, tmp_path):
    with Node(build / "godwit", tmp_path, "one") as node:
        yield node
        assert not node.process or node.stop() == 0, node.log()


def configure(node, identity="", shards=1, secret=CLUSTER_SECRET, settings=""):
    return node.configure(
        stores={name: node.home / name for name in "ab"}, api=f'operate_token = "{TOKEN}"\n',
        node=f'cluster_secret = "{secret}"\n{settings}', group=f"shards = {shards}\n",
        extra=f'[log]\naccess_file = "{node.home}/access.log"\n{identity}'
              f'[s3]\nlisten = "127.0.0.1:{node.s3_port}"\nnew_buckets_in = "g"\n{KEY_SECTION}')


def post(node, path, **body):
    status, response = node.request("POST", f"/api/v1/{path}", body or None)
    assert status == 200 and not json.loads(response).get("refused"), response
    return json.loads(response)


def create_app(node, pattern="photos"):
    post(node, "keys", name="app", secret=APP["SecretAccessKey"])
    post(node, "keys/app/allow", pattern=pattern, rights="read,write,list")


def start(node, *arguments, **options):
    """Starts a node with two buckets, and the key `app` for the bucket `photos`."""
    s3 = configure(node, *arguments, **options).start().s3()
    for bucket in ("photos", "private"):
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="k", Body=b"1")
    create_app(node)


def client(node, credentials, service="s3", **config):
    return boto3.client(
        service, "us-east-1", endpoint_url=node.endpoint,
        aws_access_key_id=credentials["AccessKeyId"],
        aws_secret_access_key=credentials["SecretAccessKey"],
        aws_session_token=credentials.get("SessionToken"),
        config=botocore.config.Config(retries={"total_max_attempts": 1}, proxies={}, **config))


def assume(node, proof, role="app", **parameters):
    """Returns temporary credentials. `proof` is an identity token, or credentials."""
    parameters = {"RoleArn": f"arn:aws:iam:::role/{role}", "RoleSessionName": "job", **parameters}
    if isinstance(proof, dict):
        return client(node, proof, "sts").assume_role(**parameters)["Credentials"]
    sts = client(node, APP, "sts")
    return sts.assume_role_with_web_identity(WebIdentityToken=proof, **parameters)["Credentials"]


def read(node, credentials, bucket="photos"):
    """Returns the object `k`, or the error code."""
    try:
        return client(node, credentials).get_object(Bucket=bucket, Key="k")["Body"].read()
    except S3_ERRORS as error:
        return error.response["Error"]["Code"]


def statement(action, resource="*", **more):
    return {"Effect": "Allow", "Action": action, "Resource": f"arn:aws:s3:::{resource}", **more}


def policy(*statements):
    return json.dumps({"Statement": statements})


def advance_clock(node, seconds):
    if not Clock.is_installed() or node.godwit.binary.parent.name in ("asan", "tsan"):
        pytest.skip("the rest needs libfaketime, and a build without sanitizers")
    assert node.stop() == 0
    node.start(env=Clock.skewed(seconds))


def wait_logged(node, **fields):
    eventually(lambda: any(fields.items() <= json.loads(line).items()
                           for line in (node.home / "access.log").read_text().split("\n")[:-1]))


def test_awscli_uses_a_token_of_kubernetes(node, tool, etcd, tmp_path):
    require("aws")
    server = Kubernetes(tool("kube-apiserver"), etcd, tmp_path, "--authorization-mode=RBAC")
    with contextlib.closing(server):
        eventually(lambda: server.request("/readyz"), ignoring=CONNECTION_ERRORS, interval=0.5)
        server.request("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
            "metadata": {"name": "discovery"},
            "roleRef": {"kind": "ClusterRole", "name": "system:service-account-issuer-discovery"},
            "subjects": [{"kind": "Group", "name": "system:unauthenticated"}]})
        accounts = "/api/v1/namespaces/prod/serviceaccounts"
        server.request("/api/v1/namespaces", {"metadata": {"name": "prod"}})
        server.request(accounts, {"metadata": {"name": "app"}})
        issued = server.request(f"{accounts}/app/token", {"spec": {"audiences": ["godwit"]}})
        start(node, f'[identity."{server.url}"]\nclient_id = "godwit"\ngrants = "{GRANT}"\n',
              settings=f'ca_file = "{server.certificate}"\n')

        def aws(credentials, *arguments):
            return subprocess.check_output(
                ["aws", "--region=us-east-1", f"--endpoint-url={node.endpoint}", *arguments],
                env=node.godwit.environment({
                    "AWS_ACCESS_KEY_ID": credentials.get("AccessKeyId"),
                    "AWS_SECRET_ACCESS_KEY": credentials.get("SecretAccessKey"),
                    "AWS_SESSION_TOKEN": credentials.get("SessionToken"),
                    "AWS_EC2_METADATA_DISABLED": "true"}))

        role = "--role-arn=arn:aws:iam:::role/app", "--role-session-name=job"
        federated = aws({}, "sts", "assume-role-with-web-identity", *role,
                        "--web-identity-token", json.loads(issued)["status"]["token"])
    for response in (federated, aws(APP, "sts", "assume-role", *role)):
        assert aws(json.loads(response)["Credentials"], "s3", "cp", "s3://photos/k", "-") == b"1"
    for person in (f"{SERVICE_ACCOUNT} at {server.url}", "session job"):
        wait_logged(node, operation="GetObject", key="app", person=person)


def test_forged_and_foreign_identity_tokens_are_refused(node, oidc):
    start(node, oidc.start().section("kubernetes.io.namespace=prod -> key:app",
                                     f"email=*@example.com -> key:{KEY}"))
    for token in (oidc.token() + "\n", oidc.token("ec", "ES256"), oidc.token(aud="godwit")):
        assert read(node, assume(node, token)) == b"1"
    head, claims, signature = oidc.token().split(".")
    public = oidc.keys["rsa"].public_key().public_bytes(Encoding.PEM,
                                                        PublicFormat.SubjectPublicKeyInfo)

    def keyed_with_public_key(algorithm):
        encode = jwt.utils.base64url_encode
        text = encode(json.dumps({"alg": algorithm, "kid": "rsa"}).encode()) + f".{claims}".encode()
        return (text + b"." + encode(hmac.digest(public, text, "sha256"))).decode()

    own = new_rsa_key()
    own_jwk = json.loads(jwt.algorithms.RSAAlgorithm.to_jwk(own.public_key()))
    for token in (
            *map(keyed_with_public_key, ("HS256", "none", "RS256", ["RS256", "none"])),
            keyed_with_public_key("none").rpartition(".")[0] + ".",
            oidc.token("rsa", "ES256", oidc.keys["ec"]),
            oidc.token("ec", "ES256")[:-86] + "A" * 86,
            oidc.token(key=own, header={"jwk": own_jwk}), oidc.token(header={"crit": ["x"]}),
            f"{head}.{oidc.token(sub='root').split('.')[1]}.{signature}",
            f"{head}.{claims}.{signature}.{signature}", f"{head}.{claims}.ééé",
            oidc.token(aud=["other"]), oidc.token(aud=None), oidc.token(iss=oidc.issuer + "/"),
            oidc.token(exp=None), oidc.token(sub=None), oidc.token(nbf=time.time() + 300)):
        with raises_s3_error(400, "InvalidIdentityToken"):
            assume(node, token)
    with raises_s3_error(400, "ExpiredTokenException"):
        assume(node, oidc.token(exp=time.time() - 61))
    for email, is_verified in (("a@example.com", False), ("a@example.com.test", True)):
        with raises_s3_error(403, "AccessDenied"):
            assume(node, oidc.token(email=email, email_verified=is_verified), KEY)
    assume(node, oidc.token(email="a@example.com", email_verified=True), KEY)


@pytest.mark.quick
def test_a_session_policy_only_narrows(node):
    start(node)
    wide = assume(node, APP, Policy=policy(statement("s3:*", Resource="*")))
    assert [read(node, wide), read(node, wide, "private")] == [b"1", "AccessDenied"]
    assert [each["Name"] for each in client(node, wide).list_buckets()["Buckets"]] == ["photos"]
    public = policy(statement("s3:GetObject", "photos/*", Principal="*"), statement(
        "s3:GetObject", "photos/*", Effect="Deny", Principal={"AWS": "arn:aws:iam:::user/app"}))
    node.s3().put_bucket_policy(Bucket="photos", Policy=public)
    narrow = assume(node, OWNER, KEY, Policy=policy(
        statement("s3:*", "photos/in/*"), statement("s3:*", "photos/in/not", Effect="Deny")))
    assert read(node, wide) == read(node, narrow) == "AccessDenied"
    s3 = client(node, narrow)
    s3.put_object(Bucket="photos", Key="in/k")
    for attempt in (s3.list_buckets, lambda: s3.list_objects(Bucket="photos"),
                    lambda: s3.create_bucket(Bucket="photos"),
                    lambda: s3.delete_bucket_policy(Bucket="photos"),
                    lambda: s3.put_object(Bucket="photos", Key="in/not"),
                    lambda: s3.copy_object(Bucket="photos", Key="in/c", CopySource="private/k"),
                    lambda: assume(node, narrow, KEY), lambda: assume(node, APP, KEY)):
        with raises_s3_error(403, "AccessDenied"):
            attempt()
    deleted = s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": "k"}, {"Key": "in/k"}]})
    assert [each["Key"] for each in deleted["Errors"]] == ["k"]
    for code, parameters in (
            ("MalformedPolicyDocument", {"Policy": policy(statement("s3:*", NotResource="*"))}),
            ("PackedPolicyTooLarge", {"Policy": policy(*[statement("s3:*")] * 100)}),
            ("ValidationError", {"PolicyArns": [{"arn": "arn:aws:iam::aws:policy/ReadOnly"}]}),
            ("ValidationError", {"DurationSeconds": 43201})):
        with raises_s3_error(400, code):
            assume(node, APP, **parameters)
    sts = client(node, APP, "sts")
    sts.meta.events.register("before-send", lambda request, **_: setattr(
        request, "body", request.body.replace("=job", "=bob")))
    with raises_s3_error(403, "SignatureDoesNotMatch"):
        sts.assume_role(RoleArn="arn:aws:iam:::role/app", RoleSessionName="job")


@pytest.mark.tools
def test_credentials_sign_links_and_forms_until_they_expire(node):
    start(node)
    short, long = (assume(node, APP, DurationSeconds=seconds) for seconds in (900, 3600))
    token = long["SessionToken"]
    for wrong in (token[:-4], token[:40] + token[40:].swapcase(), short["SessionToken"], "AAAA"):
        assert read(node, {**long, "SessionToken": wrong}) == "InvalidToken"
    assert read(node, {**long, "SessionToken": None}) == "InvalidAccessKeyId"
    assert read(node, {**long, "AccessKeyId": "app"}) == "SignatureDoesNotMatch"
    assert node.request("GET", GROUP, headers={"Authorization": f"Bearer {token}"})[0] == 401

    def responses(credentials):
        with urllib3.PoolManager() as web:
            for version in ("s3", "s3v4"):
                s3 = client(node, credentials, signature_version=version)
                form = s3.generate_presigned_post("photos", "new")
                yield web.request("POST", form["url"], {**form["fields"], "file": ("f", b"2")})
                yield web.request("GET", s3.generate_presigned_url(
                    "get_object", {"Bucket": "photos", "Key": "k"}))

    assert [each.status for each in responses(short)] == [204, 200] * 2
    advance_clock(node, 901)
    assert all(b"<Code>ExpiredToken<" in each.data for each in responses(short))
    assert [each.status for each in responses(long)] == [204, 200] * 2


def test_credentials_never_gain_rights_and_end_with_their_parent_or_secret(node):
    start(node)
    old = assume(node, APP)
    post(node, "keys/app/allow", pattern="private", rights="read")
    new = assume(node, APP)
    assert [read(node, old, "private"), read(node, new, "private")] == ["AccessDenied", b"1"]
    post(node, "keys/app/deny", pattern="private", rights="read")
    assert [read(node, new, "private"), read(node, old)] == ["AccessDenied", b"1"]
    node.request("DELETE", "/api/v1/keys/app")
    assert read(node, old) == "InvalidAccessKeyId"
    create_app(node)  # With the same secret.
    assert read(node, old) == "InvalidAccessKeyId"
    new = assume(node, APP)
    post(configure(node, secret=f"{'6f' * 32}\\n{CLUSTER_SECRET}"), "reload")
    post(node, "reencrypt")
    assert read(node, new) == b"1"
    post(configure(node, secret="6f" * 32), "reload")
    assert read(node, new) == "InvalidToken"


def test_credentials_survive_the_provider_but_not_their_grant(node, oidc):
    start(node, oidc.start().section(GRANT))
    credentials, withdrawn = assume(node, oidc.token()), oidc.token()
    oidc.keys = {"next": new_rsa_key()}
    token = oidc.start().token("next")
    eventually(lambda: assume(node, token), ignoring=S3_ERRORS, interval=0.3)
    with raises_s3_error(400, "InvalidIdentityToken"):
        assume(node, withdrawn)
    oidc.process.send_signal(signal.SIGSTOP)
    assert read(node, assume(node, token)) == b"1"
    node.stop()
    with raises_s3_error(400, "IDPCommunicationError"):
        assume(node.start(), token)
    assert "a call to the identity provider failed" in node.log()
    post(configure(node, oidc.section("sub=other -> key:app", GRANT)), "reload")
    assert read(node, credentials) == b"1"
    post(configure(node, oidc.section("sub=other -> key:app")), "reload")
    assert read(node, credentials) == "InvalidAccessKeyId"


@pytest.mark.databases
@pytest.mark.usefixtures("postgres_servers", "tool")
def test_credentials_work_in_every_region_and_shard_and_after_a_failover(build, tmp_path, oidc):
    with ShardedGroup(build / "godwit", tmp_path, shards=2, extra=oidc.start().section(GRANT)) as group:
        first, second = group.start().create_buckets()
        nyc = group.others[0]
        create_app(nyc, "*")
        nyc.s3().put_bucket_versioning(Bucket=first, VersioningConfiguration={"Status": "Enabled"})
        nyc.s3().put_object(Bucket=first, Key="hidden")
        only_k = policy(statement("s3:*", "*/k"))
        for issuer, node in zip(group.nodes[1:] + group.nodes, group.nodes):
            # A session never gains rights, so the issuer must know those of the key first.
            eventually(lambda: client(issuer, APP).head_object(Bucket=first, Key="hidden"),
                       ignoring=S3_ERRORS)
            session = eventually(lambda: assume(issuer, oidc.token(), Policy=only_k),
                                 ignoring=S3_ERRORS)
            s3 = client(node, session)
            eventually(lambda: s3.put_object(Bucket=first, Key="k", Body=b"1") and s3.copy_object(
                Bucket=second, Key="k", CopySource=f"{first}/k"), ignoring=S3_ERRORS)
            for bucket in (first, second):
                with raises_s3_error(403, "AccessDenied", "session policy"):
                    s3.copy_object(Bucket=bucket, Key="k", CopySource=f"{first}/hidden")
        group.wait_settled()
        for node in group.fra:
            node.kill()
        eventually(lambda: {each["primary"] for each in nyc.status()["shards"]} == {"nyc"})
        eventually(lambda: read(nyc, session, first) == read(nyc, session, second) == b"1")
        eventually(lambda: nyc.request("DELETE", "/api/v1/keys/app")[0] == 204)
        eventually(lambda: read(nyc, session, second) == "InvalidAccessKeyId")
        group.check_logs()


@pytest.mark.parametrize("table, error", [
    ('"http://a.test"]', "not an https URL"), ('"https://a.test"]', "needs client_id and grants"),
    ('"https://a.test"]\ngrants = "a -> key:b"', "CLAIM=VALUE"),
    ('"https://a.test"]\ngrants = "a=b -> admin"', "console:operate")])
def test_an_invalid_provider_is_explained(node, table, error):
    configure(node, f"[identity.{table}\n")
    assert error in node.godwit("-c", node.config_path, "config", "check", expect=2).stderr


def test_a_login_is_bound_to_its_start(node, oidc):
    oidc.start({"client_id": "godwit", "token_endpoint_auth_method": "none",
                "redirect_uris": [node.url]})
    configure(node, oidc.section("sub=* -> console:read")).start()
    started = post(node, "login/start", issuer=oidc.issuer, redirect_uri=node.url)
    valid = {"ticket": started["ticket"], "code": "guessed", "iss": oidc.issuer,
             "state": urllib.parse.parse_qs(started["url"])["state"][0]}
    for field in valid:
        status, body = node.request("POST", "/api/v1/login/finish", {**valid, field: "AAAA"})
        assert status == 403 and (b"invalid_grant" if field == "code" else b"this tab") in body
    node.token = started["ticket"]
    assert node.request("GET", GROUP)[0] == 401


def test_a_login_merges_user_info_and_returns_only_to_the_console(node, oidc):
    def finish(name):
        started = post(node, "login/start", issuer=oidc.issuer, redirect_uri=f"{node.url}/")
        query = oidc.log_in(started["url"], name)
        return node.request("POST", "/api/v1/login/finish", {"ticket": started["ticket"], **query})

    def begin(uri, headers=None):
        return node.request("POST", "/api/v1/login/start", {"issuer": oidc.issuer, "redirect_uri": uri}, headers)[0]

    oidc.start({"client_id": "godwit", "redirect_uris": [f"{node.url}/"], "token_endpoint_auth_method": "none"})
    configure(node, oidc.section("groups=staff -> console:read", "email=ada@example.com -> key:app")).start()
    status, body = finish("ada")
    assert status == 200 and json.loads(body)["console"] and json.loads(body)["keys"] == ["app"]
    status, body = finish("loner")
    assert status == 403 and b"the provider sent no claim 'groups'" in body
    assert finish("impostor")[0] == 503
    for uri in ("https://a.test/", "javascript:alert(1)", f"{node.url}@a.test/", f"{node.url}/?next=a", oidc.issuer):
        assert begin(uri) == 400, uri
    assert begin("https://a.test/console/", {"X-Forwarded-Host": "a.test"}) == 200


@pytest.fixture
def page(node):
    pytest.importorskip("selenium")
    require("chromedriver")
    with open_browser() as browser:
        page = Page(browser, node)
        yield page
        page.check_console(allowed=["Failed to load resource"])


def log_in(page, oidc, name, expected):
    """Logs in at the provider's page, and returns the token of the login, if any."""
    page.browser.delete_all_cookies()
    page.click(f"Log in with 127.0.0.1:{oidc.port}")
    page.fill("login", name)
    page.fill("password", "any" + ENTER)
    page.click("Continue")
    page.find("#app")
    page.wait_text(expected)
    assert page.browser.current_url == f"{page.url}/#/keys?"
    page.check_accessibility()
    return page.module("api.js", "return m.token.login()?.token")


@pytest.mark.browser
@pytest.mark.xdist_group("browser")
@pytest.mark.parametrize("shards, secret", [(1, "a secret+/%"), (2, None)])
def test_people_log_in_to_the_console(node, oidc, page, shards, secret):
    login = {"client_secret": secret} if secret else {"token_endpoint_auth_method": "none"}
    oidc.start({"client_id": "godwit", "redirect_uris": [f"{node.url}/"], **login})
    grants = "groups=ada -> console:operate", "groups=rob -> console:read", "sub=kim -> key:app"
    start(node, oidc.section(*grants) + (f'client_secret = "{secret}"\n' if secret else ""), shards)
    page.load("keys")
    assert not log_in(page, oidc, "eve", "no grant in [identity] matches eve@example.com")
    kim = log_in(page, oidc, "kim", "for S3 only")
    page.click("Get credentials for app")
    values = [field.get_property("value")
              for field in page.find("dialog").find_elements("css selector", "input")]
    session = dict(zip(("AccessKeyId", "SecretAccessKey", "SessionToken"), values))
    assert [read(node, session), read(node, session, "private")] == [b"1", "AccessDenied"]
    assert node.request("POST", f"/api/v1/keys/{KEY}/credentials", {"token": kim})[0] == 403
    page.click("Close")
    page.click("Log out")
    rob = log_in(page, oidc, "rob", "rob@example.com Read-only")
    page.click("Log out")
    ada = log_in(page, oidc, "ada", "ada@example.com Operator")
    oidc.close()
    page.click("Revoke app")
    page.confirm("Revoke app?", "Revoke")
    for name, operation in (("ada", "DELETE /api/v1/keys/{access_key}"), ("kim", "GetObject"),
                            ("eve", "POST /api/v1/login/finish")):
        wait_logged(node, operation=operation, person=f"{name}@example.com ({name} at {oidc.issuer})")

    def statuses():
        return [node.request("POST", "/api/v1/reload", None, {"Authorization": f"Bearer {each}"})[0]
                for each in (ada, rob, kim)]

    assert statuses() == [200, 403, 401]
    post(configure(node, oidc.section(*grants[1:]), shards), "reload")
    page.wait_text("Your login has ended.")
    assert statuses() == [401, 403, 401]
    advance_clock(node, 8 * 3600)
    assert statuses() == [401, 401, 401]


@pytest.mark.browser
@pytest.mark.xdist_group("browser")
def test_a_new_cluster_secret_ends_the_logins_of_a_node_without_s3(node, oidc, page):
    oidc.start({"client_id": "godwit", "redirect_uris": [f"{node.url}/"], "token_endpoint_auth_method": "none"})
    configure(node, oidc.section("groups=ada -> console:operate"))
    config = node.config_path.read_text().partition("[s3]")[0]
    node.write_config(config).start()
    page.load("keys")
    headers = {"Authorization": "Bearer " + log_in(page, oidc, "ada", "ada@example.com Operator")}
    node.write_config(config.replace(CLUSTER_SECRET, "7a" * 32))
    assert node.request("POST", "/api/v1/reload", None, headers)[0] == 200
    assert node.request("GET", GROUP, None, headers)[0] == 401


def test_links_and_sessions_cannot_reach_settings_by_a_detour(node):
    start(node)
    owner = node.s3(signature_version="s3v4")
    link = node.s3(signature_version="s3").generate_presigned_url("list_objects", {"Bucket": "photos"})
    for selector, status in [("", 200), ("&encryption", 403), ("&notification", 403)]:
        assert urllib3.PoolManager().request("GET", link + selector).status == status
    owner.create_bucket(Bucket="empty")
    owner.put_bucket_tagging(Bucket="empty", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    upload = owner.create_multipart_upload(Bucket="photos", Key="k")["UploadId"]
    encrypted = {"StringEquals": {"s3:x-amz-server-side-encryption": "AES256"}}
    s3 = client(node, assume(node, OWNER, KEY, Policy=policy(
        statement("s3:DeleteBucket"), statement("s3:*", Condition=encrypted))))
    s3.put_object(Bucket="photos", Key="k", ServerSideEncryption="AES256")
    with raises_s3_error(403, "AccessDenied"):
        s3.delete_bucket(Bucket="empty")
    with raises_s3_error(403, "AccessDenied"):
        s3.abort_multipart_upload(Bucket="photos", Key="k", UploadId=upload)
    s3.meta.events.register("before-sign.s3", lambda request, **_: request.headers.add_header(
        "x-amz-server-side-encryption", "AES256"))
    with raises_s3_error(403, "AccessDenied"):
        s3.list_objects_v2(Bucket="private")


def test_a_reload_that_shards_refuse_still_revokes(node):
    start(node, shards=2)
    session = assume(node, OWNER, KEY)
    node.write_config(node.config_path.read_text().replace(SECRET, "another-secret-key").replace("shards = 2", "shards = 3"))
    assert b"the number of shards cannot change" in node.request("POST", "/api/v1/reload")[1]
    assert read(node, session) != b"1"
    assert eventually(lambda: read(node, APP) == b"1")


def test_a_reload_that_shards_refuse_still_removes_a_cluster_secret(node):
    configure(node, shards=2).start().s3().create_bucket(Bucket="photos")
    session = assume(node, OWNER, KEY)
    assert read(node, session) == "NoSuchKey"
    configure(node, shards=3, secret="7a" * 32)
    assert b"the number of shards cannot change" in node.request("POST", "/api/v1/reload")[1]
    assert read(node, session) == "InvalidToken"


@pytest.mark.parametrize("shards", [1, 2])
def test_a_call_whose_body_arrives_after_a_revocation_creates_no_key(node, shards):
    configure(node, shards=shards).start()
    body = b'{"name": "back-door"}'
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Length": len(body), "Expect": "100-continue"}
    with contextlib.closing(node.connect(DEFAULT_TIMEOUT)) as connection:
        connection.request("POST", "/api/v1/keys", None, headers)
        assert b" 100 " in connection.sock.recv(100)
        node.write_config(node.config_path.read_text().replace(TOKEN, "another-operate-token"))
        post(node, "reload")
        connection.send(body)
        assert connection.getresponse().status == 401
    node.token = "another-operate-token"
    assert "back-door" not in str(node.get_json("/api/v1/keys"))


def test_a_copy_needs_the_right_to_read_the_tags_that_it_copies(node):
    start(node)
    node.s3().put_object(Bucket="private", Key="k", Tagging="secret=42")
    s3 = client(node, assume(node, OWNER, KEY, Policy=policy(
        statement("s3:GetObject"), statement("s3:*", "photos/*"))))
    with raises_s3_error(403, "AccessDenied", "GetObjectTagging"):
        s3.copy_object(Bucket="photos", Key="k", CopySource="private/k")
    s3.copy_object(Bucket="photos", Key="k", CopySource="private/k", TaggingDirective="REPLACE")


@pytest.mark.parametrize("shards", [1, 2])
def test_deleting_the_cluster_secret_ends_sessions_without_a_restart(node, shards):
    s3 = configure(node, shards=shards).start().s3()
    s3.create_bucket(Bucket="photos")
    session = assume(node, OWNER, KEY)
    assert read(node, session) == "NoSuchKey"
    post(node.write_config(node.config_path.read_text().replace("cluster_secret =", "#")), "reload")
    assert read(node, session) == "InvalidToken"
    assert node.request("POST", "/api/v1/keys", {"name": "app"})[0] == 409
    with raises_s3_error(501, "NotImplemented"):
        s3.put_object(Bucket="photos", Key="k", ServerSideEncryption="AES256")


def test_a_placeholder_role_stands_for_the_only_possible_key(node, oidc):
    start(node, oidc.start().section(GRANT))
    for proof, parameters in ((APP, {"RoleArn": "arn:xxx:xxx:xxx:xxxx"}),
                              (APP, {"RoleArn": "arn:aws:iam::123456789012:role/any", "ExternalId": "unused"}),
                              (oidc.token(), {"RoleArn": "arn:minio:iam:::role/dummy-internal"})):
        credentials = assume(node, proof, **parameters)
        assert read(node, credentials) == b"1"
        with raises_s3_error(403, "AccessDenied"):
            client(node, credentials).get_object(Bucket="private", Key="k")
