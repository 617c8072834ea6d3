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

    def __init__(self, folder: Path) -> None:
        require(shutil.which("weed"), "this needs the command weed: conda-forge has it in the package seaweedfs")
        folder.mkdir()
        self.folder, self._held = folder, ExitStack()
        self._first = reserve_ports(8, self._held)
        self.endpoint = f"http://{HOST}:{self._first}"

    def __enter__(self) -> Self:
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ.update(AWS_ENDPOINT_URL=self.endpoint, AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, AWS_REGION="us-east-1")
        identity = {"name": KEY, "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin", "Read", "Write", "List"]}
        (self.folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
        self.start()
        return self

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        self.kill()
        self._held.close()

    def start(self) -> None:
        names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
        ports = [f"-{name}={port}" for port, name in enumerate(names, self._first)]
        options = f"-dir=. -ip={HOST} -ip.bind={HOST} -s3 -s3.config=s3.json -s3.port.iceberg=0 -master.telemetry=false -volume.max=100"
        self._server = processes.start(["weed", "server", *options.split(), *ports], self.folder / "weed.log")
        wait_until("the bucket takes objects", lambda: [self._put(path) for path in ("tests", "tests/probe")][1])

    def kill(self) -> None:
        processes.end(self._server)

    def _put(self, path: str) -> bool:
        signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY}:{SECRET}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        body = ["-H", "Content-Type: text/plain", "--data", "probe"] * ("/" in path)
        words = ["curl", "-fs", "-m", "10", "--noproxy", "*", "-X", "PUT", *signed, *body, f"{self.endpoint}/{path}"]
        return subprocess.run(words, capture_output=True, check=False).returncode == 0
