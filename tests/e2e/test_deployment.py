"""Checks the Helm chart and the workflows.

Helm renders the chart, and support/containers.py runs the rendered commands without a container
engine. image_and_compose.py tests the image and the compose file.
"""
import base64
import json
import os
import re
import tomllib
from contextlib import closing
from pathlib import Path

import pytest

from support import containers
from support.daemon import CONNECTION_ERRORS
from support.etcd import EtcdUnavailable, program as etcd_program
from support.kubernetes import Kubernetes
from support.programs import run
from support.wait import eventually

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "packaging/helm/godwit"
# The last instruction of each kind in the Dockerfile.
IMAGE = dict(re.findall(r"^([A-Z]+) (.*)", (ROOT / "Dockerfile").read_text(), re.MULTILINE))
IMAGE_COMMAND = json.loads(IMAGE["ENTRYPOINT"]) + json.loads(IMAGE["CMD"])
HEALTH_CHECK = json.loads(IMAGE["HEALTHCHECK"].partition(" CMD ")[2])
WITH_IMAGE = "--set=image.repository=godwit"
CA_FILE = "/run/godwit/tls/ca.crt"
INGRESS = {"hosts": ["s3.example.com"], "className": "nginx", "tlsSecret": "public"}
# A value for each setting that the chart passes on to Kubernetes.
EXTRAS = {
    "ingress": {"s3": INGRESS, "console": {"hosts": ["console.example.com"]}},
    "serviceAccount": {"annotations": {"role": "r"}},
    "buckets": ["photos"],
    "annotations": {"owner": "o"},
    "podAnnotations": {"team": "t"},
    "podLabels": {"tier": "storage"},
    "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
        "nodeSelectorTerms": [{"matchExpressions": [{"key": "disk", "operator": "Exists"}]}]}}},
    "extraVolumes": [{"name": "public", "secret": {"secretName": "public"}}],
    "extraVolumeMounts": [{"name": "public", "mountPath": "/public"}],
}


@pytest.fixture
def network(build, tmp_path):
    if not containers.is_supported():
        pytest.skip("needs root for mount and network namespaces")
    try:
        programs = {"godwit": build / "godwit", "etcd": etcd_program()}
    except EtcdUnavailable as error:
        pytest.skip(str(error))
    with closing(containers.Network(tmp_path, programs)) as result:
        yield result


@pytest.fixture
def helm(tool, tmp_path):
    """Runs helm without the user's settings, and so without access to the user's clusters."""
    return lambda *arguments: run(tool("helm"), *arguments, env={"HOME": str(tmp_path)})


def render(helm, *options, release="eu"):
    """Returns the objects of a release in the namespace `prod`, by kind and name."""
    import yaml  # Imported late, because the quick tests do not install this package.

    text = helm("template", release, CHART, "--namespace=prod", WITH_IMAGE, *options)
    return {(each["kind"], each["metadata"]["name"]): each
            for each in yaml.safe_load_all(text) if each}


def as_options(**values):
    return [f"--set-json={key}={json.dumps(value)}" for key, value in values.items()]


def config_of(objects):
    return tomllib.loads(objects["ConfigMap", "eu-godwit"]["data"]["godwit.toml"])


def secret_of(objects, name, key):
    return base64.b64decode(objects["Secret", name]["data"][key]).decode()


def set_access(path, owner, mode):
    os.chown(path, *map(int, owner.split(":")))
    path.chmod(mode)
    return path


def make_volume(path, owner, mode):
    path.mkdir(parents=True, exist_ok=True)
    return set_access(path, owner, mode)


def curl(container, url, *options):
    return container.run("curl", "--silent", "--show-error", "--fail-with-body", *options, url)


def call_s3(node, ca_file, credentials, path, *options):
    return curl(node, f"https://{node.host}:9000/{path}", "--cacert", ca_file,
                "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", credentials,
                "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *options)


def assert_replicates(nodes, ca_file, secret):
    """Writes an object at the last node's S3 port, and waits until every volume holds it."""
    def s3(node, path, *options):
        return call_s3(node, ca_file, f"admin:{secret}", path, *options)

    def write():
        if "<Name>photos<" not in s3(nodes[-1], ""):
            s3(nodes[-1], "photos", "-XPUT", "--data", "")
        return s3(nodes[-1], "photos/bird", "-XPUT", "--data", "godwit") == ""

    eventually(lambda: nodes[0].run(*HEALTH_CHECK), interval=0.5)
    eventually(write, interval=0.5)
    for node in nodes:
        eventually(node.path("/var/lib/godwit/objects/photos/bird").exists)
        assert eventually(lambda: s3(node, "photos/bird"), interval=0.5) == "godwit"


def project_volume(objects, volume, directory, owner):
    """Writes a ConfigMap or a Secret as the kubelet does: as symbolic links into `..data`."""
    if source := volume.get("secret"):
        name = source["secretName"]
        files = {key: secret_of(objects, name, key) for key in objects["Secret", name]["data"]}
        if "items" in source:
            files = {item["path"]: files[item["key"]] for item in source["items"]}
    elif source := volume.get("configMap"):
        files = objects["ConfigMap", source["name"]]["data"]
    else:
        return
    data = make_volume(directory / "..data", owner, 0o755)
    for key, text in files.items():
        (data / key).write_text(text)
        set_access(data / key, owner, source.get("defaultMode", 0o644))
        (directory / key).symlink_to(f"..data/{key}")


def add_pod(network, objects, pod, template, host):
    """Defines the container of the pod named `pod`."""
    (container,) = template["containers"]
    user = "{runAsUser}:{runAsGroup}".format(**template["securityContext"])
    owner = "0:{fsGroup}".format(**template["securityContext"])
    assert user == IMAGE["USER"]
    (variable,) = container["env"]
    assert "value" in variable or variable["valueFrom"]["fieldRef"]["fieldPath"] == "metadata.name"
    home = network.home / pod
    volumes = {each["mountPath"]: (make_volume(home / each["name"], owner, 0o2775),
                                   each.get("readOnly")) for each in container["volumeMounts"]}
    make_volume(home / "data/lost+found", "0:0", 0o700)
    for volume in template["volumes"]:
        project_volume(objects, volume, home / volume["name"], owner)
    command = [word.replace(f"$({variable['name']})", pod)
               for word in container.get("command", IMAGE_COMMAND)]
    return network.add(host, user=user, command=command, volumes=volumes,
                       env={variable["name"]: variable.get("value", pod)})


def add_pods(network, objects, name):
    """Defines the containers of a StatefulSet, and returns them with their specification."""
    spec = objects["StatefulSet", name]["spec"]
    assert objects["Service", spec["serviceName"]]["spec"]["publishNotReadyAddresses"]
    template = spec["template"]["spec"]
    pods = [add_pod(network, objects, pod, template,
                    f"{pod}.{spec['serviceName']}.prod.svc.cluster.local")
            for pod in (f"{name}-{i}" for i in range(spec["replicas"]))]
    return pods, template["containers"][0]


def job_of(objects):
    (job,) = [each for (kind, _), each in objects.items() if kind == "Job"]
    return job


def url_of(host, container, request):
    """Returns the URL of a probe or of a ServiceMonitor's endpoint."""
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    return f"{request['scheme']}://{host}:{ports[request['port']]}{request['path']}"


def assert_probes_pass(pod, container):
    for probe in (value for key, value in container.items() if key.endswith("Probe")):
        url = url_of(pod.address, container, probe["httpGet"])
        eventually(lambda: curl(pod, url, "--insecure"), interval=0.5)


def test_the_chart_replicates_between_its_pods(helm, network):
    objects = render(helm, "--set=serviceMonitor.enabled=true",
                     *as_options(buckets=["photos", "logs"], accessKeys={"app": {"all": ["logs"]}}),
                     '--set-json=config.group={"max_failovers_per_day": 2000000, "enable_failover": true}')
    nodes, godwit = add_pods(network, objects, "eu-godwit")
    members, etcd = add_pods(network, objects, "eu-godwit-etcd")
    assert [str(port["containerPort"]) for port in godwit["ports"]] == IMAGE["EXPOSE"].split()
    for container in nodes + members:
        container.start()
    assert_probes_pass(members[0], etcd)
    assert_probes_pass(nodes[1], godwit)
    assert_replicates(nodes, CA_FILE, secret_of(objects, "eu-godwit", "s3_secret"))

    # The Job must accept the bucket `photos`, which exists already.
    network.add_name("eu-godwit.prod.svc.cluster.local", nodes[1])
    job = add_pod(network, objects, "job", job_of(objects)["spec"]["template"]["spec"], "job")
    eventually(lambda: job.run(*job.command), interval=0.5)  # Kubernetes retries too.
    app = "app:" + secret_of(objects, "eu-godwit", "s3_secret.app")
    assert re.findall("<Name>(.*?)<", call_s3(nodes[1], CA_FILE, app, "")) == ["logs"]

    monitor = objects["ServiceMonitor", "eu-godwit"]["spec"]
    assert [name for (kind, name), each in objects.items() if kind == "Service" and
            each["metadata"]["labels"] == monitor["selector"]["matchLabels"]] == ["eu-godwit-nodes"]
    (scrape,) = monitor["endpoints"]
    token = secret_of(objects, **scrape["authorization"]["credentials"])
    nodes[0].path("/tmp/ca").write_text(secret_of(objects, **scrape["tlsConfig"]["ca"]["secret"]))
    url = url_of(scrape["tlsConfig"]["serverName"], godwit, scrape)
    options = ["--connect-to", "::127.0.0.1:", "--cacert", "/tmp/ca", "--oauth2-bearer", token]
    eventually(lambda: "godwit_ready 1" in curl(nodes[0], url, *options), interval=0.5)

    nodes[0].kill()  # A restarted pod must accept the files that it has left on its volume.
    nodes[0].start()
    assert_probes_pass(nodes[0], godwit)


def as_secret(files):
    return {"data": {key: base64.b64encode(path.read_bytes()) for key, path in files.items()}}


def test_two_releases_with_a_witness_survive_the_loss_of_a_site(helm, network, godwit, tool):
    sites = {name: f"{name}-godwit-0.{name}-godwit-nodes.prod.svc.cluster.local"
             for name in ("home", "office")}
    # The Secrets come from `godwit init`, as in the guide.
    godwit("init", "/unused", "--nodes", ",".join(map("=".join, sites.items())))
    secrets = {path.name: path for path in (godwit.home / "secrets").iterdir()}
    secret = secrets["s3_secret"].read_text().strip()
    witness = {"url": "s3://witness?endpoint=http://witness:9100", "access_key": "witness",
               "secret_key": "file:/run/godwit/secrets/s3_secret"}
    stores = [{"name": name, "nodeUrl": f"https://{host}:7071"} for name, host in sites.items()]
    nodes = []
    for site in sites:
        objects = render(helm, "--set=existingSecret=s,tls.existingSecret=t",
                         *as_options(site=site, stores=stores, witness=witness), release=site)
        assert not [name for _, name in objects if "etcd" in name]
        assert objects["Service", f"{site}-godwit-site"]["spec"]["publishNotReadyAddresses"]
        own = godwit.home / site / "node.pem"
        objects["Secret", "s"] = as_secret(secrets)
        objects["Secret", "t"] = as_secret(
            {"ca.crt": godwit.home / "ca.pem", "tls.crt": own, "tls.key": own})
        nodes += add_pods(network, objects, f"{site}-godwit")[0]
    network.programs["minio"] = tool("minio")
    data = make_volume(network.home / "witness/witness", "0:0", 0o700).parent
    minio = network.add(
        "witness", command=["minio", "server", "--address=:9100", "/data"], user="0:0",
        env={"MINIO_ROOT_USER": "witness", "MINIO_ROOT_PASSWORD": secret, "HOME": "/tmp",
             "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"},
        volumes={"/data": (data, False)})
    network.add_name("localhost", nodes[0])  # MinIO needs this name for 127.0.0.1.
    for container in (minio, *nodes):
        container.start()
    assert_replicates(nodes, CA_FILE, secret)
    eventually(lambda: "All is well" in nodes[0].run("godwit", "status"), interval=0.5)

    nodes[0].kill()
    eventually(lambda: call_s3(nodes[1], CA_FILE, f"admin:{secret}", "photos/later", "-XPUT",
                               "--data", "alone") == "", interval=0.5)


def test_config_is_merged_over_the_settings_of_the_chart(helm):
    targets = [{"store": "b"}, {"store": "c", "priority": 2}]
    expected = config_of(render(helm))
    expected["s3"]["certificate_file"] = "/public/tls.crt"
    del expected["s3"]["key_file"]
    expected["s3"]["keys"]["admin"]["rate_limit"] = 5
    expected["groups"]["main"] |= {"targets": targets, "enable_failover": False}
    s3 = {"certificate_file": "/public/tls.crt", "key_file": "", "keys": {"admin": {"rate_limit": 5}}}
    overrides = {"s3": s3, "group": {"targets": targets, "enable_failover": False}}
    assert config_of(render(helm, *as_options(config=overrides))) == expected


def test_the_chart_passes_values_on_to_kubernetes(helm):
    objects = render(helm, *as_options(**EXTRAS), "--set=config.s3.certificate_file=")
    assert objects["Service", "eu-godwit"]["spec"]["ports"][0]["appProtocol"] == "http"
    for port, host in (("s3", "s3.example.com"), ("api", "console.example.com")):
        (rule,) = objects["Ingress", f"eu-godwit-{port}"]["spec"]["rules"]
        backend = rule["http"]["paths"][0]["backend"]["service"]
        assert (rule["host"], backend) == (host, {"name": "eu-godwit", "port": {"name": port}})
    nodes = objects["StatefulSet", "eu-godwit"]
    metadata, pod = (nodes["spec"]["template"][key] for key in ("metadata", "spec"))
    account = objects["ServiceAccount", pod["serviceAccountName"]]
    assert account["metadata"]["annotations"] == {"role": "r"}
    assert nodes["metadata"]["annotations"] == {"owner": "o"}
    assert metadata["annotations"].keys() == {"team", "checksum/config"}
    assert metadata["labels"] == nodes["spec"]["selector"]["matchLabels"] | {"tier": "storage"}
    assert pod["affinity"] == EXTRAS["affinity"]
    assert pod["volumes"][-1:] == EXTRAS["extraVolumes"]
    assert pod["containers"][0]["volumeMounts"][-1:] == EXTRAS["extraVolumeMounts"]


def test_the_chart_passes_lint_and_has_the_version_of_godwit(helm, godwit):
    helm("lint", "--strict", CHART, WITH_IMAGE)
    version = godwit("--version").stdout.split()[1]
    lines = helm("show", "chart", CHART).splitlines()
    assert f"version: {version}" in lines and f"appVersion: {version}" in lines


@pytest.mark.parametrize("option, message", [
    ("--set=persistence.sise=1Ti", "'sise' not allowed"),
    ("--set=image.repository=", "set image.repository to"),
    ('--set-json=stores=[{"name":"a"},{"name":"b"},{"name":"c","secret_key":"x"}]', "ConfigMap"),
    ("--set=config.s3.keys.app.secret_key=x", "ConfigMap"),
    ("--set=config.s3.listen=0.0.0.0:80", "cannot change `listen`"),
    ('--set-json=stores=[{"name":"a"},{"name":"b"}]', "two stores need a `witness`"),
    ("--set=site=a", "`nodeUrl` for every store"),
])
def test_the_chart_rejects_wrong_values(helm, option, message):
    with pytest.raises(AssertionError, match=message):
        render(helm, option)


def test_the_chart_can_use_an_existing_etcd_and_existing_secrets(helm):
    options = "--set=etcd.endpoints={http://e:2379},existingSecret=s,tls.existingSecret=t"
    objects = render(helm, options)
    assert not [name for kind, name in objects if kind == "Secret" or "etcd" in name]
    assert 'etcd = ["http://e:2379"]' in objects["ConfigMap", "eu-godwit"]["data"]["godwit.toml"]
    assert objects == render(helm, options), "GitOps tools need a reproducible result"


def with_shared_store(**changes):
    """Returns the options of a release with four shards, in which two pods share the store fra."""
    fra = {"name": "fra", "replicas": 2, "url": "s3://fra", "catalog": "postgres://godwit@db/godwit",
           "catalogPassword": {"name": "db", "key": "password"}} | changes
    fra = {key: value for key, value in fra.items() if value is not None}
    return [*as_options(stores=[fra, {"name": "b"}, {"name": "c"}]), "--set=config.group.shards=4"]


def test_godwit_accepts_the_config_of_each_pod_of_a_shared_store(helm, godwit, tmp_path):
    objects = render(helm, *with_shared_store())
    config = config_of(objects)
    assert config["groups"]["main"]["shards"] == 4
    assert {name: node.get("region") for name, node in config["nodes"].items()} == {
        "eu-godwit-fra-0": "fra", "eu-godwit-fra-1": "fra", "eu-godwit-0": None, "eu-godwit-1": None}
    pod = objects["StatefulSet", "eu-godwit-fra"]["spec"]["template"]
    assert pod["spec"]["containers"][0]["env"][1] == {
        "name": "PGPASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}
    for service in ("eu-godwit", "eu-godwit-nodes"):
        selector = objects["Service", service]["spec"]["selector"]
        assert selector.items() <= pod["metadata"]["labels"].items()
    for volume in pod["spec"]["volumes"]:
        project_volume(objects, volume, tmp_path / volume["name"], f"{os.getuid()}:{os.getgid()}")
    path = tmp_path / "config/godwit.toml"
    path.write_text(re.sub("/(run|var/lib)/godwit", str(tmp_path), path.read_text()))
    for name in config["nodes"]:
        godwit("config", "check", "-c", path, env={"GODWIT_NODE": name})


def test_scaling_a_shared_store_restarts_no_pod(helm):
    def sets(**changes):
        objects = render(helm, *with_shared_store(**changes))
        return [objects["StatefulSet", name]["spec"] for name in ("eu-godwit", "eu-godwit-fra")]

    others, fra = sets()
    assert (others["replicas"], fra["replicas"]) == (2, 2) and others["selector"] != fra["selector"]
    assert sets(replicas=5) == [others, fra | {"replicas": 5}]
    assert sets(catalog="postgres://moved/godwit")[1]["template"] != fra["template"]


@pytest.mark.parametrize("options, message", [
    (with_shared_store(url=None), "needs an S3 or Azure"),
    (with_shared_store(catalog=None), "and a `catalog`"),
    (with_shared_store(catalog="postgres://godwit:secret@db/godwit"), "use catalogPassword"),
    (with_shared_store(name="Fra"), "cannot name a StatefulSet"),
    ([*with_shared_store(), "--set=witness.url=s3://witness"], "needs etcd"),
])
def test_the_chart_rejects_a_wrong_shared_store(helm, options, message):
    with pytest.raises(AssertionError, match=message):
        render(helm, *options)


@pytest.fixture
def kubernetes(tool, etcd, tmp_path):
    with closing(Kubernetes(tool("kube-apiserver"), etcd, tmp_path)) as server:
        eventually(lambda: server.request("/readyz"), ignoring=CONNECTION_ERRORS, interval=0.5)
        yield server


def test_kubernetes_accepts_the_chart_and_an_upgrade_keeps_the_secrets(helm, kubernetes):
    def install(*options):
        helm("upgrade", "--install", "eu", CHART, "--namespace=prod", WITH_IMAGE,
             *kubernetes.helm_options, *options)
        return [json.loads(kubernetes.request(f"/api/v1/namespaces/prod/secrets/{name}"))["data"]
                for name in ("eu-godwit", "eu-godwit-tls")]

    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    kubernetes.request("/api/v1/namespaces", {"metadata": {"name": "prod", "labels": labels}})
    options = as_options(**EXTRAS, accessKeys={"app": {"all": ["photos"]}})
    assert install(*options) == install(*options, "--set=image.tag=next,config.group.mode=sync")
    objects = render(helm, *options)
    for owner in (objects["StatefulSet", "eu-godwit"], objects["StatefulSet", "eu-godwit-etcd"],
                  job_of(objects)):
        pod = owner["spec"]["template"]
        pod["metadata"]["name"] = owner["metadata"]["name"]
        pod["spec"]["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "c"}})
        kubernetes.request("/api/v1/namespaces/prod/pods?fieldValidation=Strict", pod)


def test_an_upgrade_scales_a_shared_store_but_moves_no_volume(helm, kubernetes):
    def install(**changes):
        helm("upgrade", "--install", "eu", CHART, "--namespace=prod", "--create-namespace",
             WITH_IMAGE, *kubernetes.helm_options, *with_shared_store(**changes))

    install()
    install(replicas=3)
    with pytest.raises(AssertionError, match="would lose its volume"):
        install(replicas=None, catalogPassword=None)


def test_the_workflows_pass_lint(tool):
    # Without arguments, actionlint checks every workflow and the inputs of the local actions.
    run(tool("actionlint"), cwd=ROOT)
