"""restic, pgBackRest and a Delta table behind one interface.

Each application stores numbered *batches* of random bytes. A write atomically adds one batch and
drops all but one of the earlier batches. The application then deletes the objects that it no
longer needs.
"""
import abc
import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import threading

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305

from disasters.service import BUCKET
from support import postgres
from support.gateway import b64
from support.ports import reserve_port
from support.programs import run
from support.tools import find_tool
from support.wait import DEFAULT_TIMEOUT, eventually


class ApplicationError(Exception):
    """A command of the application has failed."""


class Application(abc.ABC):
    """An application that keeps its local files in `home`, and uses the S3 endpoint of `site`.

    Only kill() may run concurrently with another method.
    """

    AMPLIFICATION = 1  # The approximate number of bytes that a write uploads per byte of its batch.

    def __init__(self, home, site):
        home.mkdir()
        self.home, self.site = home, site
        self.files = home / "files"  # Holds one file per batch.
        self.files.mkdir()
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(home), "TMPDIR": str(home),
                            "AWS_ACCESS_KEY_ID": "admin", "AWS_SECRET_ACCESS_KEY": site.secret}
        self._lock, self._process, self._is_killed = threading.Lock(), None, False

    @staticmethod
    @abc.abstractmethod
    def is_installed():
        """Returns True if the application's programs exist."""

    @classmethod
    def prepare(cls, template):
        """Fills the folder `template`, once for all rounds."""

    def create(self, template):
        """Initialises the empty bucket."""

    @abc.abstractmethod
    def write(self, batch, data, kept):
        """Adds `batch`, drops all other batches except `kept`, and deletes unused objects."""

    @abc.abstractmethod
    def restore(self):
        """Runs the application's own check, and returns the data of the batches by number.

        Does not change the bucket. Raises ApplicationError if the bucket is damaged.
        """

    def resume(self):
        """Prepares for writes after restore()."""

    def stop(self):
        """Finishes all background writes."""

    def kill(self):
        """Ends the application's processes, and makes its later commands fail."""
        with self._lock:
            self._is_killed = True
            if self._process and self._process.poll() is None:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(self._process.pid, signal.SIGKILL)

    def _run(self, *command, **options):
        """Runs a command that must succeed, and returns its output."""
        with self._lock:
            if self._is_killed:
                raise ApplicationError("the application was killed")
            self._process = process = subprocess.Popen(
                command, cwd=self.home, env=self.environment, start_new_session=True, text=True,
                errors="replace", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, **options)
        output = process.communicate(timeout=DEFAULT_TIMEOUT)[0]
        line = " ".join(map(str, command))
        with (self.home / "commands.log").open("a") as log:
            log.write(f"$ {line}\n{output}")
        if process.returncode:
            raise ApplicationError(f"`{line}` exited with {process.returncode}:\n{output}")
        return output

    def _save(self, batch, data):
        path = self.files / str(batch)
        path.write_bytes(data)
        return path

    def _saved_batches(self):
        return {int(path.name): path.read_bytes() for path in self.files.iterdir()}


class Restic(Application):
    """Backs up a folder, and prunes all earlier snapshots."""

    PASSWORD = "secret"

    def __init__(self, home, site):
        super().__init__(home, site)
        self.environment.update(RESTIC_REPOSITORY=f"s3:{site.endpoint}/{BUCKET}",
                                RESTIC_PASSWORD=self.PASSWORD, RESTIC_COMPRESSION="off")

    @staticmethod
    def is_installed():
        return bool(shutil.which("restic"))

    @classmethod
    def prepare(cls, template):
        restic = "restic", "--no-cache", "--quiet", "--repo", template
        environment = {"PATH": os.environ["PATH"], "RESTIC_PASSWORD": cls.PASSWORD}
        run(*restic, "init", env=environment)
        key = cls._cheap_key_file(run(*restic, "cat", "masterkey", env=environment).encode())
        [original] = (template / "keys").iterdir()
        original.unlink()
        original.with_name(hashlib.sha256(key).hexdigest()).write_bytes(key)

    @classmethod
    def _cheap_key_file(cls, master_key):
        """Returns a key file with minimal scrypt parameters, for which restic has no option.

        Key derivation would otherwise dominate each command. The format is in the section "Keys,
        Encryption and MAC" of restic's design document.
        """
        salt, nonce = os.urandom(64), os.urandom(16)
        key = hashlib.scrypt(cls.PASSWORD.encode(), salt=salt, n=2, r=1, p=1, dklen=64)
        sealed = Cipher(algorithms.AES(key[:32]), modes.CTR(nonce)).encryptor().update(master_key)
        pad = Cipher(algorithms.AES(key[32:48]), modes.ECB()).encryptor().update(nonce)
        data = nonce + sealed + Poly1305.generate_tag(key[48:] + pad, sealed)
        return json.dumps({"kdf": "scrypt", "N": 2, "r": 1, "p": 1, "salt": b64(salt),
                           "data": b64(data)}).encode()

    def create(self, template):
        for path in template / "config", *template.glob("keys/*"):
            self.site.s3.put_object(Bucket=BUCKET, Key=str(path.relative_to(template)),
                                    Body=path.read_bytes())

    def write(self, batch, data, kept):
        for path in list(self.files.iterdir()):
            if int(path.name) != kept:
                path.unlink()
        self._save(batch, data)
        self._restic("backup", self.files.name)
        self._restic("forget", "--group-by=host", "--keep-last=1", "--prune")

    def restore(self):
        self._restic("check", "--read-data", "--no-lock")
        self._restic("restore", "latest", "--target=.", "--no-lock")
        return self._saved_batches()

    def resume(self):
        self._restic("unlock", "--remove-all")

    def _restic(self, *arguments):
        self._run("restic", *arguments, "--no-cache", "--cacert", self.site.ca_file)


class Delta(Application):
    """Replaces rows of a table, writes a checkpoint, and vacuums the table."""

    PYTHON = find_tool("python", folder="deltalake")

    def __init__(self, home, site):
        super().__init__(home, site)
        self.environment.update(AWS_ENDPOINT_URL=site.endpoint, AWS_REGION="us-east-1",
                                SSL_CERT_FILE=str(site.ca_file))

    @staticmethod
    def is_installed():
        return bool(Delta.PYTHON)

    def write(self, batch, data, kept):
        self._table("write", self._save(batch, data), str(kept))

    def restore(self):
        self._table("read", self.files)
        return self._saved_batches()

    def _table(self, action, *arguments):
        script = pathlib.Path(__file__).with_name("delta_table.py")
        self._run(self.PYTHON, script, action, f"s3://{BUCKET}/table", *arguments)


class PgBackRest(Application):
    """Archives a running PostgreSQL server's WAL, makes full backups, and expires earlier ones."""

    AMPLIFICATION = 10  # The system catalogs make up most of a backup.

    def __init__(self, home, site):
        super().__init__(home, site)
        if owner := postgres.own_user():
            os.chown(home, owner["user"], owner["group"])
        self._server = postgres.Server("postgres", str(home / "cluster"), reserve_port())
        self._command = "pgbackrest", f"--config={home}/pgbackrest.conf", "--stanza=main"
        shutil.copyfile(site.ca_file, home / "ca.pem")
        (home / "pgbackrest.conf").write_text(f"""[global]
repo1-type=s3
repo1-path=/pgbackrest
repo1-s3-bucket={BUCKET}
repo1-s3-endpoint=localhost
repo1-storage-port={site.s3_port}
repo1-storage-ca-file={home}/ca.pem
repo1-s3-uri-style=path
repo1-s3-region=us-east-1
repo1-s3-key=admin
repo1-s3-key-secret={site.secret}
repo1-retention-full=1
repo1-bundle=y
compress-type=zst
compress-level=1
start-fast=y
job-retry=0
log-level-file=off
lock-path={home}/locks
spool-path={home}/spool
[main]
pg1-path={self._server.directory}
pg1-port={self._server.port}
pg1-socket-path={home}
pg1-user=postgres
""")

    @staticmethod
    def is_installed():
        return postgres.is_installed() and bool(shutil.which("pgbackrest"))

    @classmethod
    def prepare(cls, template):
        with postgres.Servers("a") as servers:
            server = servers["a"]
            server.sql("create table batches (batch int primary key, data bytea)")
            for database in "template0", "template1":  # These are two thirds of a new cluster.
                server.sql(f"alter database {database} is_template false")
                server.sql(f"drop database {database}")
            server.stop()
            run("cp", "-a", server.directory, template / "cluster")
        postgres.Servers.forget()

    def create(self, template):
        run("cp", "-a", template / "cluster", self._server.directory)
        self._start_server()
        self._pgbackrest("stanza-create")

    def write(self, batch, data, kept):
        self._server.sql(f"delete from batches where batch != {kept}; insert into batches "
                         f"values ({batch}, pg_read_binary_file('{self._save(batch, data)}'))")
        self._pgbackrest("backup", "--type=full")

    def restore(self):
        report = self._pgbackrest("verify", "--output=text", "--verbose")
        if "status: ok" not in report:  # The exit code does not report damage.
            raise ApplicationError(f"`pgbackrest verify` reports:\n{report}")
        self._pgbackrest("restore")
        self._start_server("-c", "archive_command=")  # New WAL stays here until resume().
        rows = self._server.sql("select batch, encode(data, 'hex') from batches").splitlines()
        return {int(batch): bytes.fromhex(data) for batch, data in (row.split("|") for row in rows)}

    def resume(self):
        self._server.stop()
        self._start_server()

    def stop(self):
        self._server.stop()

    def kill(self):
        super().kill()
        self._server.stop(signal.SIGQUIT)

    def _start_server(self, *options):
        """Starts PostgreSQL, and waits until it has replayed all WAL."""
        def is_ready():
            if server.process.poll() is not None:
                log = pathlib.Path(f"{server.directory}.log").read_text()
                raise ApplicationError(f"PostgreSQL does not start:\n{log}")
            return "\nready" in pathlib.Path(server.directory, "postmaster.pid").read_text()

        server = self._server
        server.configure(port=server.port, unix_socket_directories=self.home, archive_mode="on",
                         archive_command=f"{' '.join(self._command)} archive-push %p")
        server.start(wait=False, options=("-c", "hot_standby=off", *options))
        eventually(is_ready, ignoring=[FileNotFoundError])

    def _pgbackrest(self, *arguments):
        return self._run(*self._command, *arguments, **postgres.own_user())


APPLICATIONS = {"restic": Restic, "pgbackrest": PgBackRest, "delta": Delta}
