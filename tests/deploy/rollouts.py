"""No rollout by ssh, and no `assize install`, stops a replica unless all others are known to be ready."""

import signal

from .fleet import HOSTS, Fleet, write_script
from .shop import PROGRAMS

A, B, C, D, E = HOSTS


def need_restart(fleet):
    fleet.edit('outcome_bytes_max = "1', 'outcome_bytes_max = "11')


def f7_no_host_restarts_beside_one_that_is_unknown(folder):
    with Fleet(folder) as fleet:
        fleet.found(3)
        fleet.edit(f':{fleet.port + 4}"', f':{fleet.port + 6}"')
        (folder / C / "unreachable").touch()
        said = fleet.apply("--wait", 1, code=1)
        assert f"the state of {C} is unknown" in said and f"has not updated {A}, {B}, {C}" in said, said
        (folder / C / "unreachable").unlink()
        write_script(folder / C / "bin/assize", "#!/bin/sh\n")
        assert f"the state of {C} is unknown" in fleet.apply("--wait", 1, code=1)
        (folder / C / "bin/assize").unlink()
        assert fleet.stops() == []

        # The last host dies while the first one restarts.
        (folder / A / "hook").write_text(f'case $* in *" assize-backup.service") kill -9 $(cat ../{C}/pid); touch ../{C}/unreachable ;; esac')
        assert f"has not updated {B}, {C}" in fleet.apply("--wait", 5, code=1)
        assert fleet.stops() == [A]
        (folder / A / "hook").unlink()
        (folder / C / "unreachable").unlink()
        fleet.apply()
        assert fleet.stops() == [B] and all(f':{fleet.port + 6}"' in fleet.installed(host) for host in (A, B, C))

        fleet.edit(f':{fleet.port + 2}"', f':{fleet.port + 4}"')
        assert "another port in [listen] federation" in fleet.apply(code=2) and fleet.stops() == []


def f7_a_replica_that_is_down_is_mended_first(folder):
    with Fleet(folder) as fleet:
        fleet.found(3)
        need_restart(fleet)
        fleet.kill(B)
        fleet.kill(C)
        fleet.apply()
        assert fleet.stops() == [A]

        # A change that needs no restart reaches the hosts that answer.
        (folder / A / "unreachable").touch()
        certificate = fleet.installed(B, "replica.pem")
        assert f"has not updated {A}." in fleet.apply("--renew", "--wait", 1, code=1)
        assert certificate != fleet.installed(B, "replica.pem")
        (folder / A / "unreachable").unlink()

        # The files are in place, and the restart is still due.
        need_restart(fleet)
        (folder / A / "hook").write_text("case $* in *daemon-reload) exit 1 ;; esac")
        fleet.apply(code=1)
        (folder / A / "hook").unlink()
        fleet.apply()
        assert fleet.stops() == [A, B, C]


def f7_a_cluster_shrinks_only_to_hosts_that_are_ready(folder):
    with Fleet(folder) as fleet:
        fleet.found(5)
        fleet.kill(B)
        (folder / B / "unreachable").touch()
        assert f"the state of {B} is unknown" in fleet.apply("--hosts", f"{A},{B},{C}", "--confirm", "--wait", 1, code=1)
        assert fleet.voters() == [0, 1, 2, 3, 4]
        (folder / B / "unreachable").unlink()
        fleet.apply("--hosts", f"{A},{B},{C}", "--confirm")
        assert fleet.voters() == [0, 1, 2] and D not in fleet.installed(B)

        fleet.kill(C)
        (folder / C / "unreachable").touch()
        fleet.kill(D)
        fleet.set_up(D)
        fleet.apply("--hosts", f"{A},{B},{D}")
        assert fleet.voters() == [0, 1, 5] and fleet.stops() == []


def f8_install_restarts_only_while_the_others_are_ready(folder):
    def install(host, options="", code=0):
        return fleet.ssh(host, f"assize install - {options}", given=(folder / f"stock/{host}.bundle").read_text(), code=code)

    with Fleet(folder) as fleet:
        fleet.found(3)
        fleet.kill(C)
        install(A)
        need_restart(fleet)
        fleet.run(PROGRAMS / "assize", "cluster", "apply", "stock")
        before = fleet.installed(A)
        assert "replica 2 is not reached" in install(A, "--wait 1", code=1)
        assert fleet.stops() == [] and fleet.installed(A) == before
        install(C)
        install(A)
        assert fleet.stops() == [A]

        # A replica that hangs cannot say who is ready, so the others are asked.
        fleet.signal(B, signal.SIGSTOP)
        port = fleet.port + 4
        may_stop = f"assize cluster may-stop --http {B}:{port} --identity /etc/assize/replica.pem --wait 60 --others {A}:{port},{C}:{port}"
        fleet.ssh(B, may_stop)
        fleet.kill(B)
        one_twice = may_stop.replace("--wait 60", "").replace(f"{C}:{port}", f"{A}:{port}")
        assert "the others that were asked are only 1 of the cluster's 3 voters" in fleet.ssh(B, one_twice, code=1)
        unchecked = f"assize cluster may-stop --http {B}:{port} --others {A}:{port}"
        assert "does not show its status" in fleet.ssh(B, unchecked, code=1)
        fleet.kill(C)
        assert f"{C}:{port} is not known to be ready" in fleet.ssh(B, may_stop.replace("--wait 60", "").replace(f"{A}:{port},", ""), code=1)


def f8_a_status_from_before_the_question_does_not_count(folder):
    with Fleet(folder) as fleet:
        fleet.found(3)
        at = f"--http {A}:{fleet.port + 4} --identity /etc/assize/replica.pem"
        fleet.ssh(A, f"assize cluster may-stop {at} --wait 60")
        # The replica keeps what the others have told it for the status, as it does for an open dashboard.
        look_and_kill = f"assize ctl status {at}; kill -9 $(cat ../{C}/pid)"
        assert "replica 2 is not reached" in fleet.ssh(A, f"{look_and_kill}; assize cluster may-stop {at}", code=1)


def a_cluster_of_one_restarts_whatever_its_follower_does(folder):
    with Fleet(folder) as fleet:
        fleet.found(1)
        (folder / "arch ive").mkdir()
        fleet.edit("[logic]", f'[backup]\nto = "{folder}/arch ive"\nkey_file = "/etc/assize/backup-key"\n[logic]')
        fleet.run(PROGRAMS / "assize", "cluster", "apply", "stock")
        (folder / A / "hook").write_text("case $* in *start\\ assize-backup.service) exit 1 ;; esac")
        said = fleet.ssh(A, "assize install -", given=(folder / f"stock/{A}.bundle").read_text(), code=1)
        assert "journalctl -u assize-backup" in said and fleet.stops() == [A], said
        units = folder / A / "etc/systemd/system"
        assert f'RequiresMountsFor="{folder}/arch ive"' in (units / "assize-archive.target").read_text()
        for name in ("assize", "assize-backup"):
            assert "After=assize-archive.target" in (units / f"{name}.service.d/install.conf").read_text()


CASES = [
    f7_no_host_restarts_beside_one_that_is_unknown,
    f7_a_replica_that_is_down_is_mended_first,
    f7_a_cluster_shrinks_only_to_hosts_that_are_ready,
    f8_install_restarts_only_while_the_others_are_ready,
    f8_a_status_from_before_the_question_does_not_count,
    a_cluster_of_one_restarts_whatever_its_follower_does,
]
