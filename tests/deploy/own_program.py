"""The commands of `own-program.md`, and the way from there to a module. The workspace's `bank` stands in for the build."""

import json
import os
import re
import tomllib
import urllib.request

from launcher.configuration import inline

from .fleet import HOSTS, Fleet, write_script
from .readme import DOCKER, HELM, REGISTRY
from .rendering import rendered_configuration
from .shop import PROGRAMS, TOP, Shop, refusal

PAGE = (TOP / "engine/docs/operating/own-program.md").read_text()
SOURCE = {"git": "https://git.example/assize", "rev": "f2596697"}
OPEN = {"domain": "bank", "event": {"open": {"account": "alice"}}}
DEPOSIT = {"domain": "bank", "event": {"deposit": {"account": "alice", "amount": 50}}}

CARGO = '#!/bin/sh\n[ "$*" = "build --release" ] && mkdir -p target/release && ln -s "$ASSIZE_BIN/bank" target/release/\n'
SCP = '#!/bin/sh\nln -sf "$(realpath "$1")" "$HOME/${2%:}/"\n'
# As with `secure_path`, it finds no program on the user's own path.
SUDO = '#!/bin/sh\n[ "$1" != -n ] || shift\nPATH=$FLEET/bin:/usr/local/bin:/usr/sbin:/usr/bin:/bin exec "$@"\n'


def blocks(language):
    return re.findall(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)


class Author(Fleet):
    """Has the page's variables, and is not root on the hosts."""

    def __init__(self, folder):
        super().__init__(folder)
        for name, text in {"cargo": CARGO, "scp": SCP, "docker": DOCKER, "helm": HELM}.items():
            write_script(folder / "operator" / name, text)
        (folder / "operator/assize").symlink_to(PROGRAMS / "assize")
        write_script(folder / "bin/sudo", SUDO)
        for host in HOSTS:
            write_script(folder / host / "bin/id", "#!/bin/sh\necho 1000\n")
        self.environment |= {"HOME": folder, "NOTES": folder, "ASSIZE_BIN": PROGRAMS}
        self.environment |= {"URL": SOURCE["git"], "COMMIT": SOURCE["rev"], "REGISTRY": REGISTRY, "CLONE": TOP}

    def type(self, block, within="bank", code=0):
        block = block.replace("a b c", " ".join(HOSTS[:3])).replace("a,b,c", ",".join(HOSTS[:3]))
        return self.run("bash", "-euc", f"cd {within}\n{block}", code=code)

    def submit(self, event):
        options = ["--http", self.addresses(2), "--identity", "stock/tls/client.pem", "--key", os.urandom(8).hex()]
        return self.run(PROGRAMS / "bank", "ctl", "submit", json.dumps(event), *options)


def an_own_program_goes_to_hosts_as_its_page_says(folder):
    build, copy, plan, apply, _ = blocks("sh")
    with Author(folder) as author:
        said = author.type(build, within=".")
        assert re.search(".*".join(map(re.escape, blocks("text")[0].split("..."))), said), said
        manifest = tomllib.loads((folder / "bank/Cargo.toml").read_text())
        for dependency in (manifest["dependencies"] | manifest["dev-dependencies"]).values():
            assert "path" not in dependency and SOURCE.items() <= dependency.items(), dependency
        author.type(copy + plan)
        author.make_small()
        assert "leading" in author.type(apply)
        author.submit(OPEN)

        author.edit("[logic]", "[logic]\nbank = 2")
        assert "what this program has: bank = 1" in author.type(apply, code=1) and author.stops() == []
        author.edit("bank = 2", "")
        author.type(copy + apply)
        assert author.stops() == HOSTS[:3] and '{"balance":50}' in author.submit(DEPOSIT)


def an_own_program_goes_to_pods_as_its_page_says(folder):
    build, *_, install = blocks("sh")
    [dockerfile] = blocks("dockerfile")
    bases = re.compile(r"^(?:FROM|USER) .*", re.MULTILINE)
    assert bases.findall(dockerfile) == bases.findall((TOP / "engine/packaging/Dockerfile").read_text())
    with Author(folder) as author:
        author.type(build, within=".")
        (folder / "bank/Dockerfile").write_text(dockerfile)
        author.type(install)
    assert (folder / "bank" / re.search(r"COPY --from=build /source/(\S+)", dockerfile)[1]).is_file()
    chart = (folder / "chart").read_text()
    assert set(re.findall(r'image: "(.*)"', chart)) == {(folder / "pushed").read_text().strip()}
    assert set(re.findall(r"(\w+) (?:serve --|ctl )", chart)) == {"bank"}
    with Shop(folder / "pod", f"logic = {inline(rendered_configuration(chart)['logic'])}", founders=1) as pod:
        pod.program = PROGRAMS / "bank"
        pod.start_empty(0)
        assert pod.send(OPEN)["status"] == "applied"


def a_rollout_finds_the_program_that_cargo_has_installed(folder):
    with Author(folder) as author:
        home = folder / HOSTS[0]
        (home / ".cargo/bin").mkdir(parents=True)
        (home / ".cargo/bin/books").symlink_to(PROGRAMS / "bank")
        author.run("cp", PROGRAMS / "bank", "books")
        author.run("./books", "cluster", "new", "stock", "--hosts", HOSTS[0])
        author.make_small()
        assert "leading" in author.run("./books", "cluster", "apply", "stock", "--ssh")


def refusing_module(description):
    """A `.wasm` file whose rules reject every event with their first reason. Each export returns a constant."""

    def number(value):
        return bytes([value]) if value < 64 else bytes([value & 127 | 128]) + number(value >> 7)

    def sized(content):
        return number(len(content)) + content

    def section(kind, items):
        return bytes([kind]) + sized(number(len(items)) + b"".join(items))

    text = json.dumps(description).encode()
    returned = {b"init": 1024 << 40 | 8200 << 16, b"describe": 16384 << 40 | len(text) << 16, b"apply": 1, b"due": 0}
    types = section(1, [b"\x60\x02\x7f\x7e\x01\x7e"])
    functions = section(3, [b"\0"] * len(returned))
    memory = section(5, [b"\0\x01"])
    exports = section(7, [sized(name) + b"\0" + number(at) for at, name in enumerate(returned)])
    code = section(10, [sized(b"\0\x42" + number(value) + b"\x0b") for value in returned.values()])
    data = section(11, [b"\0\x41" + number(16384) + b"\x0b" + sized(text)])
    return b"\0asm\x01\0\0\0" + types + functions + memory + exports + code + data


def publish_and_take_checkpoint(shop):
    file = refusing_module(shop.get(0, "/v1/domains/bank")["description"])
    request = urllib.request.Request(f"http://{shop.addresses('http', [shop.leader()])}/v1/domains/bank/module", file, method="PUT")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
        slot = json.load(answer)["slot"]
    purge = shop.spawn("purge", shop.program, "ctl", "purge", "--http", shop.addresses("http"))
    shop.wait_until("all have a later checkpoint", lambda: all(shop.metric(at, 'slot{mark="checkpoint"}') > slot for at in shop.running))
    purge.terminate()


def z14_the_stock_program_takes_over_a_domain_that_has_become_a_module(folder):
    with Shop(folder, shards=2) as shop:
        shop.program = PROGRAMS / "bank"
        shop.start_empty(0, 1, 2)
        shop.await_ready()
        shop.send(OPEN)
        shop.send(DEPOSIT)
        publish_and_take_checkpoint(shop)

        shop.program = PROGRAMS / "assize"
        for at in range(3):
            shop.kill(at)
            shop.start(at)
            shop.await_ready()
        # Neither an empty disk nor a rebuild has a checkpoint, and the cluster began with logic that this program lacks.
        shop.start_empty(1)
        shop.await_ready()
        shop.kill(2)
        shop.command("rebuild", "--config", "replica-2.toml")
        shop.start(2)
        shop.await_ready()
        shop.kill(0)
        assert shop.send(DEPOSIT)["reason_name"] == "insufficient_funds"
        assert shop.get(1, "/v1/entities/bank/account:alice")["state"]["balance"] == 50

        shop.changes.append("logic.bank = 1")
        code, said = refusal(folder, "serve", "--config", shop.configure(0))
        assert code == 2 and "A module needs no entry here" in said, said


CASES = [
    an_own_program_goes_to_hosts_as_its_page_says,
    an_own_program_goes_to_pods_as_its_page_says,
    a_rollout_finds_the_program_that_cargo_has_installed,
    z14_the_stock_program_takes_over_a_domain_that_has_become_a_module,
]
