"""The replicas whose dashboard is looked at."""

from launcher.replicas import SMALL, Replicas


class Cluster(Replicas):
    def __init__(self, programs, folder, replicas, program="assize"):
        changes = "rehearsal.allow_faults = true", "log.checkpoint_bytes = '16MiB'"
        super().__init__(programs, folder, SMALL, *changes, founders=replicas, shards=4, cpus=[0, 1])
        self.program = programs / program
        self.format("--warden-capacity 256Ki --entity-capacity 16Ki --stripe-bytes-max 256KiB")

    def http(self, replica):
        return f"http://{self.addresses('http', [replica])}"

    def secure(self):
        """Gives replica 0 TLS, and returns a token that may watch."""
        self.command("certificates", "tls")
        token, line = self.command("token").splitlines()
        (self.folder / "tls/access.toml").write_text(f'[screen]\n{line}\nmay = ["watch"]\n')
        self.changes.append('tls.identity = "tls/replica-0.pem"')
        return token

    def start(self, replica, *options):
        super().start(replica, *options)
        self.wait_until("it answers by HTTP", lambda: self.request(replica, "/v1/status")[0] != 503)
