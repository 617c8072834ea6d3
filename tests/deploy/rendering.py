"""The chart and the Compose file, as far as they can be checked without containers. `tests/containers/run` runs them."""

import base64
import json
import re
import subprocess
import textwrap
import tomllib

from launcher.configuration import example
from launcher.processes import output

from .shop import PROGRAMS, TOP, refusal

CHART, COMPOSE = TOP / "engine/packaging/chart", TOP / "engine/packaging/compose"


def rendered_configuration(text):
    return tomllib.loads(textwrap.dedent(re.search(r"  replica.toml: \|\n((?:    .*\n)+)", text)[1]))


def accepted(folder, text):
    """The doctor reads a configuration and its files as a start does."""
    text = re.sub("/etc/assize|/var/lib/assize(-shared)?", str(folder), text).replace('replica = "auto"', "replica = 1")
    assert tomllib.loads(text)["logic"] == tomllib.loads(example(PROGRAMS / "assize"))["logic"]
    # The doctor would look the peers' names up.
    numbers = iter(range(1, 9))
    (folder / "replica.toml").write_text(re.sub(r"(stock|replica)-[\w.-]+:7500", lambda _: f"127.0.0.{next(numbers)}:7500", text))
    refusal(folder, "secret", "secret")
    assert refusal(folder, "doctor", "--config", "replica.toml") == (0, "")


def the_chart_renders_files_that_a_replica_accepts(folder):
    output(["helm", "lint", "--strict", CHART])
    assert f"appVersion: {output([PROGRAMS / 'assize', '--version']).split()[1]}" in (CHART / "Chart.yaml").read_text()
    render = ["helm", "template", "stock", CHART, "--set"]
    of_author = "ipv6=true,clients.author={publish bank,watch},clients.shop={submit bank},config.modules.interpret=true"
    for values in ("replicas=3", of_author, "replicas=5,cores=3,backup.to=s3://a/b,backup.keySecret=key,config.cluster.entity_capacity=2000000"):
        text = output([*render, values])
        files = {name: textwrap.dedent(body) for name, body in re.findall(r"  (\w+).toml: \|\n((?:    .*\n)+)", text)}
        (folder / "access.toml").write_text(files["access"])
        secret = re.search(r"name: stock-replica-1\n.*?tls.key: (\S+).*?tls.crt: (\S+).*?ca.crt: (\S+)", text, re.DOTALL)
        for ending, content in zip(("key", "crt", "ca"), secret.groups()):
            (folder / f"replica-1.{ending}").touch(0o600)
            (folder / f"replica-1.{ending}").write_bytes(base64.b64decode(content))
        accepted(folder, files["replica"])
    assert output([*render, "tls.issuerRef.name=own"]).count("kind: Certificate") == 5
    assert ",6=stock-4." in output([*render, "replicas=5,ids={0,1,2,5,6}", "--is-upgrade", "--show-only", "templates/members-hook.yaml"])
    refused = [("replicas=2", "1, 3 or 5"), ("cores=5", "1 to shards"), ("backup.to=s3://a", "keySecret")]
    for wrong, named in [*refused, ("backup.to=gs://a,backup.keySecret=key", "gs://a is not supported")]:
        assert named in subprocess.run([*render, wrong], capture_output=True, text=True, check=False).stderr


def f7_the_chart_asks_the_other_pods_before_an_upgrade_and_a_rollback(_):
    def asked(*options):
        text = output(["helm", "template", "stock", CHART, *options])
        hooks = re.findall(r"name: stock-ready\n.*?helm.sh/hook: (\S+).*?ctl ready --http (\S+);", text, re.DOTALL)
        return {hook: re.findall(r"stock-(\d)\.", hosts) for hook, hosts in hooks}

    assert asked("--is-upgrade") == {"pre-upgrade": ["0", "1"], "pre-rollback": ["0", "1"]}
    assert asked("--set", "replicas=5") == {"pre-rollback": ["0", "1", "2", "3"]}
    assert asked("--is-upgrade", "--set", "replicas=1") == {}
    # The values of a release of 0.3.0 lack this key.
    assert "terminationGracePeriodSeconds: 86500" in output(["helm", "template", "stock", CHART, "--set", "rollout=null"])


def the_chart_passes_on_the_keys_of_a_restore_and_of_the_archive(_):
    values = "backup.to=az://a/b,backup.keySecret=key,config.backup.scrub_every=1h,config.cluster.restore_instead_of={b4a6}"
    text = output(["helm", "template", "stock", CHART, "--set", values, "--set", "config.cluster.restore_to=2026-03-02T09:14:00Z"])
    config = rendered_configuration(text)
    assert config["backup"] == {"to": "az://a/b", "key_file": "/etc/assize/backup-key", "scrub_every": "1h"}
    assert config["cluster"] == {"restore_instead_of": ["b4a6"], "restore_to": "2026-03-02T09:14:00Z"}


def the_chart_asks_only_the_stock_program_for_the_bundled_domains(_):
    def logic(values):
        return rendered_configuration(output(["helm", "template", "stock", CHART, "--set", values])).get("logic", {})

    assert logic("program=bank") == logic("config.logic=null") == {}
    assert logic("program=bank,config.logic.inventory=4,config.logic.bank=2") == {"inventory": 4, "bank": 2}
    assert logic("config.logic.inventory=null") == {"telemetry": 3}


def the_chart_has_ipv6_zones_and_a_private_authority_for_the_archive(_):
    values = "ipv6=true,spreadZones=true,backup.to=s3://a/b,backup.keySecret=key,backup.authoritySecret=minio"
    text = output(["helm", "template", "stock", CHART, "--set", values])
    assert rendered_configuration(text)["listen"] == {"client": "[::]:7400", "federation": "[::]:7500", "http": "[::]:7600"}
    assert "topologyKey: topology.kubernetes.io/zone" in text
    mounted = re.search(r'name: "minio", items: .* path: (\S+)', text)[1]
    assert re.findall(r"SSL_CERT_FILE, value: (\S+)", text) == [f"/etc/assize/{mounted}"] * 2


def compose_needs_no_variables_and_its_configuration_is_accepted(folder):
    for profile, count in [([], 4), (["--profile", "kafka"], 9)]:
        assert len(json.loads(output(["docker-compose", *profile, "config", "--format", "json"], COMPOSE))["services"]) == count
    assert "io_uring_setup" in json.loads((CHART / "seccomp.json").read_text())["syscalls"][0]["names"]
    accepted(folder, (COMPOSE / "replica.toml").read_text() + (COMPOSE / "kafka.toml").read_text())


CASES = [
    the_chart_renders_files_that_a_replica_accepts,
    f7_the_chart_asks_the_other_pods_before_an_upgrade_and_a_rollback,
    the_chart_passes_on_the_keys_of_a_restore_and_of_the_archive,
    the_chart_asks_only_the_stock_program_for_the_bundled_domains,
    the_chart_has_ipv6_zones_and_a_private_authority_for_the_archive,
    compose_needs_no_variables_and_its_configuration_is_accepted,
]
