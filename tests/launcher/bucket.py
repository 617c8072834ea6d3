"""A real S3 server on loopback: SeaweedFS, whose command is `weed`."""

import json
import os
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Self

from . import processes
from .checks import require, wait_until
from .replicas import HOST, reserve_ports

KEY, SECRET = "tests", os.urandom(16).hex()


class Bucket:
    """As a context it is the only storage that the environment names, so no program looks for credentials elsewhere."""

    url = "s3://tests/stock"

    def __init__(self, folder: Path, tls: bool = False) -> None:
        require(shutil.which("weed"), "this needs the command weed: conda-forge has it in the package seaweedfs")
        folder.mkdir()
        self.folder, self._held = folder, ExitStack()
        self._first = reserve_ports(8, self._held)
        self.endpoint = f"{'https' if tls else 'http'}://{HOST}:{self._first}"
        self._certificate = folder / "server.pem" if tls else None

    def __enter__(self) -> Self:
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ.update(AWS_ENDPOINT_URL=self.endpoint, AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, AWS_REGION="us-east-1")
        identity = {"name": KEY, "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin", "Read", "Write", "List"]}
        (self.folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
        if self._certificate:
            key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -subj /CN=bucket"
            uses = f"-addext subjectAltName=IP:{HOST} -addext basicConstraints=critical,CA:FALSE"
            processes.output(["openssl", "req", "-x509", *key.split(), *uses.split(), "-out", self._certificate], self.folder)
            os.environ["SSL_CERT_FILE"] = str(self._certificate)
        self.start()
        return self

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        self.kill()
        self._held.close()

    def start(self) -> None:
        names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
        ports = [f"-{name}={port}" for port, name in enumerate(names, self._first)]
        options = f"-dir=. -ip={HOST} -ip.bind={HOST} -s3 -s3.config=s3.json -s3.port.iceberg=0 -master.telemetry=false -volume.max=100"
        options += " -s3.cert.file=server.pem -s3.key.file=key.pem" if self._certificate else ""
        self._server = processes.start(["weed", "server", *options.split(), *ports], self.folder / "weed.log")
        wait_until("the bucket takes objects", lambda: [self._put(path) for path in ("tests", "tests/probe")][1])

    def kill(self) -> None:
        processes.end(self._server)

    def _put(self, path: str) -> bool:
        signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY}:{SECRET}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        body = ["-H", "Content-Type: text/plain", "--data", "probe"] * ("/" in path)
        trust = ["--cacert", str(self._certificate)] if self._certificate else []
        words = ["curl", "-fs", "-m", "10", "--noproxy", "*", "-X", "PUT", *trust, *signed, *body, f"{self.endpoint}/{path}"]
        return subprocess.run(words, capture_output=True, check=False).returncode == 0
