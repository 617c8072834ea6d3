"""`assize cluster new --ssh`. The hosts are loopback addresses with a folder each, and a thread stands in for systemd."""

import json
import os
import shutil
import signal
import threading
import tomllib
from contextlib import ExitStack

from launcher import processes
from launcher.replicas import reserve_ports

from .shop import PROGRAMS, Shop, refusal

HOSTS = [f"127.0.0.{number}" for number in range(11, 16)]
SSH = """#!/bin/sh
case $2 in 127.*) ;; *) exit 255 ;; esac
case $3 in *"assize install -") exec "{program}" install - --prefix "$2" ;; esac
"""


def supervise(shop, services, over):
    while not over.wait(0.1):
        for host in HOSTS:
            path = shop.folder / host / "etc/assize/replica.toml"
            if host not in services and path.exists():
                services[host] = shop.spawn(host, shop.program, "serve", "--config", path)


def f6_hosts_become_a_cluster_that_changes_and_heals_under_load(folder):
    (folder / "ssh").write_text(SSH.format(program=PROGRAMS / "assize"))
    (folder / "ssh").chmod(0o755)
    services, over = {}, threading.Event()

    def apply(*options):
        words = [PROGRAMS / "assize", "cluster", "new", "stock", "--ssh", *options]
        return processes.output(["env", f"PATH={folder}:{os.environ['PATH']}", *words], folder)

    def addresses(kind):
        return ",".join(f"{host}:{port + 2 * kind}" for host in HOSTS[:3])

    def voters():
        told = json.loads(shop.ctl("members", "--json", "--http", addresses(2), "--identity", "stock/tls/operator.pem"))
        return [member["id"] for member in told["members"] if member["role"] == "voter"]

    with Shop(folder) as shop, ExitStack() as held:
        port = reserve_ports(6, held)
        assert refusal(folder, "cluster", "new", "stock", "--hosts", "a,b")[0] == 2 and not (folder / "stock").exists()
        shop.command("cluster", "new", "stock", "--hosts", ",".join(HOSTS[:3]), "--shards", 2)
        text = (folder / "stock/replica.toml").read_text().replace("[federation]", '[federation]\nelection_timeout = "1s"')
        text = text.replace("[cluster]", '[cluster]\nwarden_capacity = "1M"\nentity_capacity = "100k"')
        for kind in range(3):
            text = text.replace(f':7{4 + kind}00"', f':{port + 2 * kind}"')
        (folder / "stock/replica.toml").write_text(text.replace("[log]", '[log]\nsegment_bytes = "16MiB"'))
        threading.Thread(target=supervise, args=(shop, services, over)).start()
        held.callback(over.set)
        assert "leading" in apply() and voters() == [0, 1, 2]
        installed = folder / HOSTS[0] / "etc/assize"
        assert "cpu" in tomllib.loads((installed / "replica.toml").read_text())["cores"]["assignments"][0]

        options = f"{addresses(0)} --identity stock/tls/client.pem --rate 50 --connections 3 --accounts 50 --seconds 900".split()
        ways = {"wire": [], "http": ["--http", addresses(2)]}
        loads = {name: shop.spawn(name, shop.program, "load", *options, *more) for name, more in ways.items()}
        apply("--hosts", ",".join(HOSTS))
        assert voters() == [0, 1, 2, 3, 4]
        certificate = (installed / "replica.pem").read_text()
        apply("--hosts", ",".join(HOSTS[:3]), "--confirm", "--renew")
        assert voters() == [0, 1, 2] and certificate != (installed / "replica.pem").read_text()

        processes.end(services[HOSTS[0]])
        shutil.rmtree(folder / HOSTS[0])
        del services[HOSTS[0]]
        apply()
        for name, load in loads.items():
            load.send_signal(signal.SIGINT)
            load.wait()
            assert "Books: balanced" in (folder / f"{name}.log").read_text()

        shop.command("cluster", "new", "other", "--hosts", HOSTS[0])
        before = {path: path.read_text() for path in installed.iterdir()}
        for bundle in (f"other/{HOSTS[0]}.bundle", f"stock/{HOSTS[1]}.bundle"):
            code, said = refusal(folder, "install", bundle, "--prefix", HOSTS[0])
            assert code == 4 and "holds replica 0" in said and before == {path: path.read_text() for path in installed.iterdir()}, said


def install_refuses_a_missing_folder_for_backups(folder):
    with Shop(folder) as shop:
        shop.command("cluster", "new", "stock", "--hosts", HOSTS[0], "--backup", folder / "archive")
        install = ["install", f"stock/{HOSTS[0]}.bundle", "--prefix", "host"]
        code, said = refusal(folder, *install)
        assert code == 2 and "[backup] needs the folder" in said and not (folder / "host").exists(), said
        (folder / "archive").mkdir()
        shop.command(*install)


CASES = [f6_hosts_become_a_cluster_that_changes_and_heals_under_load, install_refuses_a_missing_folder_for_backups]
