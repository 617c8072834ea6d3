"""Hosts for `assize cluster new --ssh`: loopback addresses, each with its own /etc, /var/lib and programs in a mount namespace.

Scripts stand in for ssh and systemd. Whenever that systemd stops a replica, it first notes which others are not ready.
"""

import json
import os
import shutil
import signal
import subprocess
from contextlib import ExitStack, suppress
from pathlib import Path

from launcher.checks import wait_until
from launcher.replicas import reserve_ports

from .shop import PROGRAMS

HOSTS = [f"127.0.0.{number}" for number in range(11, 16)]
IS_ROOT = os.geteuid() == 0

SSH = r"""#!/bin/sh
[ "$1" != -- ] || shift
export HOST=$1 FLEET=${0%/*/*}
shift
if [ ! -d "$FLEET/$HOST" ] || [ -e "$FLEET/$HOST/unreachable" ]; then
    echo "ssh: connect to host $HOST port 22: No route to host" >&2
    exit 255
fi
exec $ENTER sh -ec '
    cd "$FLEET/$HOST"
    mount --no-mtab --bind programs /opt
    for folder in usr/local/bin var/lib run etc; do mount --no-mtab --bind $folder /$folder; done
    HOME=$PWD PATH=$PWD/bin:$FLEET/bin:/usr/local/bin:/opt:$PATH exec sh -c "$0"' "$*"
"""

SYSTEMCTL = r"""#!/bin/sh
cd "$FLEET/$HOST"
runs() { grep -qs serve "/proc/$(cat pid 2> /dev/null)/cmdline"; }
ready() { /opt/assize ctl ready --http "$(cat "$1/http")" > /dev/null 2>&1; }
stop() {
    runs || return 0
    for other in "$FLEET"/127.*; do
        [ "$other" = "$PWD" ] || [ ! -e "$other/http" ] || ready "$other" || unready="$unready without ${other##*/}"
    done
    echo "$HOST$unready" >> "$FLEET/stops"
    kill "$(cat pid)"
    while runs; do sleep 0.05; done
}
start() {
    runs && return
    sed -n 's/^http = "\(.*\)"/\1/p' /etc/assize/replica.toml > http
    program=$(sed -n 's/^ExecStart="\(.*\)" serve.*/\1/p' /etc/systemd/system/assize.service.d/install.conf)
    setsid "$program" serve --config /etc/assize/replica.toml < /dev/null >> "$FLEET/$HOST.log" 2>&1 &
    echo $! > pid
    while ready .; [ $? = 10 ]; do [ -e /proc/$!/fd/0 ] || exit 1; sleep 0.05; done
}
[ ! -e hook ] || . ./hook
case $* in
    show*) if runs; then cat pid; else echo 0; fi ;;
    *restart\ assize.service) stop && start ;;
    *start\ assize.service) start ;;
esac
"""


def write_script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


class Fleet:
    """The operator's folder is `stock`. As a context it ends all replicas."""

    def __init__(self, folder):
        self.folder = folder
        self.held = ExitStack()
        self.port = reserve_ports(8, self.held)
        write_script(folder / "operator/ssh", SSH)
        write_script(folder / "bin/systemctl", SYSTEMCTL)
        write_script(folder / "bin/id", "#!/bin/sh\necho 0\n")
        write_script(folder / "bin/runuser", '#!/bin/sh\nshift 3\nexec "$@"\n')
        (folder / "stops").touch()
        for host in HOSTS:
            self.set_up(host)
        enter = f"nsenter --net=/proc/{os.getpid()}/ns/net unshare --mount" if IS_ROOT else "unshare --map-root-user --mount"
        self.environment = {"PATH": f"{folder}/operator:{os.environ['PATH']}", "ENTER": enter}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for host in HOSTS:
            self.kill(host)
        self.held.close()

    def set_up(self, host):
        shutil.rmtree(self.folder / host, ignore_errors=True)
        for name in ("etc/systemd/system", "usr/local/bin", "var/lib", "run/systemd/system"):
            (self.folder / host / name).mkdir(parents=True)
        (self.folder / host / "programs").symlink_to(PROGRAMS)

    def found(self, count, *options):
        self.run(PROGRAMS / "assize", "cluster", "new", "stock", "--hosts", ",".join(HOSTS[:count]), "--shards", 2, *options)
        self.make_small()
        return self.apply()

    def make_small(self):
        self.edit("[federation]", '[federation]\nelection_timeout = "1s"')
        self.edit("[cluster]", '[cluster]\nwarden_capacity = "1M"\nentity_capacity = "100k"')
        self.edit("[log]", '[log]\nsegment_bytes = "16MiB"')
        for kind in range(3):
            self.edit(f':7{4 + kind}00"', f':{self.port + 2 * kind}"')

    def edit(self, old, new, name="replica.toml"):
        path = self.folder / "stock" / name
        assert old in path.read_text(), old
        path.write_text(path.read_text().replace(old, new))

    def run(self, *words, code=0, given=""):
        """All that it prints."""
        ended = subprocess.run(
            list(map(str, words)), cwd=self.folder, env=self.environment, input=given, capture_output=True, text=True, timeout=300, check=False
        )
        said = ended.stdout + ended.stderr
        assert ended.returncode == code, f"exit code {ended.returncode}, after the stops {self.stops()}\n{said}"
        return said

    def apply(self, *options, code=0):
        """Root can cut the operator's machine off from all ports but ssh."""
        alone = ["unshare", "--net"] if IS_ROOT else []
        return self.run(*alone, PROGRAMS / "assize", "cluster", "apply", "stock", "--ssh", *options, code=code)

    def ssh(self, host, line, **more):
        return self.run("ssh", "--", host, line, **more)

    def stops(self):
        """Since the last call."""
        stops = (self.folder / "stops").read_text().splitlines()
        (self.folder / "stops").write_text("")
        return stops

    def signal(self, host, number):
        os.kill(int((self.folder / host / "pid").read_text()), number)

    def runs(self, host):
        with suppress(OSError):
            return b"serve" in Path(f"/proc/{int((self.folder / host / 'pid').read_text())}/cmdline").read_bytes()
        return False

    def kill(self, host):
        if self.runs(host):
            self.signal(host, signal.SIGKILL)
            wait_until(f"{host} is down", lambda: not self.runs(host))

    def installed(self, host, name="replica.toml"):
        return (self.folder / host / "etc/assize" / name).read_text()

    def addresses(self, kind):
        return ",".join(f"{host}:{self.port + 2 * kind}" for host in HOSTS[:3])

    def voters(self):
        http = (self.folder / HOSTS[0] / "http").read_text().strip()
        told = self.run(PROGRAMS / "assize", "ctl", "members", "--json", "--http", http, "--identity", "stock/tls/operator.pem")
        return [member["id"] for member in json.loads(told)["members"] if member["role"] == "voter"]
