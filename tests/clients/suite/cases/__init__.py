"""All cases of the default run. Neighbours with the same shape share a cluster."""

from ..cluster import Shape
from ..trial import Case
from . import calls, doubt, expiry, failover, histories, load, members, mirror, neighbours, packages, queries, retries, security, stream

ONE = Shape(replicas=1)
PACKAGES = ("python", "typescript", "java", "go")

# The lanes run side by side: the first mostly waits for timeouts, and the second mostly compiles.
LANES = [
    [
        Case(calls.answers),
        Case(calls.transactions),
        Case(calls.reads),
        Case(calls.options),
        Case(calls.exact_values),
        Case(calls.unknown_members),
        Case(calls.another_cluster),
        Case(retries.lost_answers),
        Case(retries.refusals),
        Case(retries.too_large),
        Case(retries.bad_body),
        Case(retries.sequence),
        Case(doubt.doubt_stays),
        Case(doubt.stored_times),
        Case(doubt.own_key),
        Case(doubt.close),
        Case(expiry.clock_off),
        Case(stream.stream_cut),
        Case(stream.stream_resumes),
        Case(stream.stream_errors),
        Case(stream.stream_timeout),
        Case(members.members),
        Case(failover.wrong_address),
        Case(failover.impatient),
        Case(failover.leader_killed),
        Case(failover.replica_frozen),
        Case(failover.order),
        Case(doubt.no_majority),
        Case(mirror.mirror, Shape(tls=True, shards=4), languages=("python",)),
    ],
    [
        Case(packages.generated_types, ONE, languages=PACKAGES),
        Case(packages.examples, ONE, languages=PACKAGES),
        Case(packages.from_git, ONE, languages=("python", "typescript", "go")),
        Case(security.plain_token, ONE),
        Case(queries.statement, Shape(replicas=1, ledger=True)),
        Case(queries.declined, Shape(replicas=1, ledger=True)),
        Case(load.crowd, alone=True),
        Case(members.members_change, Shape(replicas=1, spares=2)),
        Case(expiry.after_the_ttl, Shape(ttl_s=expiry.TTL_S)),
        Case(security.tls, Shape(tls=True)),
        Case(security.untrusted, Shape(tls=True)),
        Case(security.key_forms, Shape(tls=True)),
        Case(neighbours.proxies, Shape(tls=True)),
        Case(neighbours.gevent, Shape(tls=True), languages=("python",)),
        Case(security.new_authority, Shape(tls=True)),
        Case(histories.linearizable),
    ],
]
