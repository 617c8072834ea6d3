"""What a user does before the first call: installs a package, generates types, and copies the page's examples."""

import json
import random
import shutil
import subprocess
from pathlib import Path

from launcher import processes
from launcher.checks import PATIENCE_S, applied, equal, require

from .. import odd
from ..trial import INSTALL_LIMIT_S, TOP, Client, Trial, deposit

DOMAINS = ["inventory", "telemetry", "bank", "post", "odd"]


def _build_programs(trial: Trial) -> Path:
    """Generates the types, checks them, and builds the programs that use them. The cases of one run share that."""
    client = trial.client
    if client.has_programs.is_set():
        return client.folder
    trial.proxy.rule = odd.serve
    (client.folder / "types").mkdir(exist_ok=True)
    for domain in DOMAINS:
        log = trial.log()
        generate = ["generate", client.language, domain, "--http", trial.proxy.urls[0], "--timeout", str(PATIENCE_S), "--json"]
        processes.run([trial.cluster.built.ctl, *generate], log, PATIENCE_S)
        generated = json.loads(log.read_text(encoding="utf-8"))
        (client.folder / "types" / generated["file"]).write_text(generated["source"], encoding="utf-8")
    processes.run([client.script, "programs", client.folder], trial.log(), INSTALL_LIMIT_S)
    client.has_programs.set()
    return client.folder


def generated_types(trial: Trial) -> None:
    # The number is too wide for a double, and it also serves as a text.
    program, name = _build_programs(trial) / "typed", str(random.randrange(10**18, 9 * 10**18, 10**7) + random.randrange(10**6, 10**7))
    trial.proxy.rule = odd.serve
    processes.run([program, trial.proxy.urls[0], name], trial.log(), PATIENCE_S)
    require(trial.balance(name) >= odd.WIDE, "the program's deposit is missing")
    equal("the events of the domain odd", len({copy["key"] for copy in trial.proxy.copies("odd")}), len(odd.SCRIPT))


def examples(trial: Trial) -> None:
    """The pages of all languages use the same accounts and keys, so each gets a replica of its own."""
    folder = _build_programs(trial)
    for program, tls in [("examples", False), ("examples-tls", True)]:
        with trial.own_replica(tls=tls) as cluster:
            if tls:
                shutil.copy(cluster.folder / "tls/client.pem", cluster.folder / "client.pem")
            processes.run([folder / program, cluster.urls[0]], cluster.folder / "examples.log", PATIENCE_S)
            require(cluster.states("bank"), f"{program} opened no account")


def from_git(trial: Trial) -> None:
    """The repository is a new one, so that the case tests the files as they are, committed or not."""
    repository, client = trial.cluster.folder / trial.name(), Client(trial.client.language, trial.cluster.folder / trial.name())
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", f"tools/clients/{client.language}"]
    for file in subprocess.run(listing, cwd=TOP, capture_output=True, text=True, check=True).stdout.split("\0"):
        if (TOP / file).is_file():
            (repository / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TOP / file, repository / file)
    git = ["git", "-C", str(repository), "-c", "user.name=suite", "-c", "user.email=suite@example.invalid", "-c", "commit.gpgsign=false"]
    for words in (["init", "--initial-branch=main"], ["add", "."], ["commit", "--message=The client"]):
        processes.run([*git, *words], trial.log(), PATIENCE_S)
    processes.run([client.script, "clone", client.folder, repository.as_uri()], trial.log(), INSTALL_LIMIT_S)
    applied("a deposit", trial.connect(client).submit(deposit(trial.account())))
