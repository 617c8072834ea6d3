"""Takes a folder of programs and a command. Runs the command on the document that a replica of those serves."""

import subprocess
import sys
import tempfile
from pathlib import Path

from launcher.replicas import SMALL, Replicas

with tempfile.TemporaryDirectory() as folder, Replicas(Path(sys.argv[1]), Path(folder), SMALL, founders=1, shards=2) as replica:
    # schemathesis.toml names it.
    replica.id = "c1"
    replica.found("--warden-capacity 256Ki --entity-capacity 16Ki")
    ended = subprocess.run([*sys.argv[2:], f"http://{replica.addresses('http')}/v1/openapi.json"], cwd=folder, check=False)
    replica.check()
sys.exit(ended.returncode)
