"""The commands of the README's section "Deploy it", as far as they go without Docker, Kubernetes and other hosts."""

import json
import os
import re
import subprocess

from .fleet import write_script
from .shop import PROGRAMS, TOP

REGISTRY = "registry.example/shop"

# Each stand-in notes in $NOTES what the real program would have worked with, and fails on what it does not know.
DOCKER = r"""#!/bin/bash
set -eu
case $* in
    "compose -f "*" up "*)
        # With --help it reads the options, and starts nothing.
        docker-compose "${@:2}" --help > /dev/null
        docker-compose -f "$3" config --format json > "$NOTES/compose" ;;
    "build -f "*" -t "*)
        [ $# = 6 ]
        realpath -e "$3" "$6" > "$NOTES/build"
        echo "$5" > "$NOTES/built" ;;
    "push $(cat "$NOTES/built")") cp "$NOTES/built" "$NOTES/pushed" ;;
    *) exit 1 ;;
esac
"""

HELM = r"""#!/bin/sh
[ "$1" = install ] && shift && PATH=${PATH#*:} exec helm template "$@" > "$NOTES/chart"
"""

SSH = r"""#!/bin/sh
echo "ssh: connect to host $2 port 22: No route to host" >&2
exit 255
"""


def run_block(folder, word):
    """Runs the section's block that has this word, at the top of the clone."""
    section = (TOP / "README.md").read_text().split("\n## Deploy it\n")[1].split("\n## ")[0]
    blocks = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
    assert len(blocks) == len(CASES), "each block needs a case"
    [block] = [block for block in blocks if word in block]
    for name, text in {"docker": DOCKER, "helm": HELM, "ssh": SSH}.items():
        write_script(folder / "bin" / name, text)
    (folder / "bin/cargo").symlink_to(TOP / "tests/walkthrough/cargo")
    environment = {"PATH": f"{folder}/bin:{os.environ['PATH']}", "HOME": folder, "NOTES": folder, "ASSIZE_BIN": PROGRAMS, "REGISTRY": REGISTRY}
    return subprocess.run(["bash", "-euc", block], cwd=TOP, env=environment, capture_output=True, text=True, check=False)


def the_readme_starts_compose_which_builds_its_image(folder):
    ended = run_block(folder, "compose")
    assert ended.returncode == 0, ended
    services = json.loads((folder / "compose").read_text())["services"]
    build = services["setup"]["build"]
    assert build["context"] == str(TOP) and (TOP / build["dockerfile"]).is_file(), build
    assert {service["image"] for service in services.values()} == {services["setup"]["image"]}


def the_readme_installs_the_chart_with_the_image_that_it_has_pushed(folder):
    ended = run_block(folder, "helm")
    assert ended.returncode == 0, ended
    assert (folder / "build").read_text().splitlines() == [str(TOP / "engine/packaging/Dockerfile"), str(TOP)]
    images = set(re.findall(r'image: "(.*)"', (folder / "chart").read_text()))
    assert images == {(folder / "pushed").read_text().strip()} == {f"{REGISTRY}/assize"}, images


def the_readme_makes_the_keys_of_a_cluster_and_asks_its_first_host(folder):
    """`hosts.py` goes on from here, with hosts that answer."""
    ended = run_block(folder, "cluster new")
    assert "connect to host a port 22" in ended.stderr, ended
    assert (folder / "stock/tls/operator.pem").is_file()


CASES = [
    the_readme_starts_compose_which_builds_its_image,
    the_readme_installs_the_chart_with_the_image_that_it_has_pushed,
    the_readme_makes_the_keys_of_a_cluster_and_asks_its_first_host,
]
