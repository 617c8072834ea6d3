"""All cases of the default run. Neighbours with the same shape share a cluster."""

from ..cluster import Shape
from ..trial import Case
from . import calls, doubt, expiry, failover, load, retries, security, stream

CASES = [
    Case(calls.answers),
    Case(calls.transactions),
    Case(calls.reads),
    Case(calls.exact_values),
    Case(calls.unknown_members),
    Case(calls.another_cluster),
    Case(retries.lost_answers),
    Case(retries.refusals),
    Case(retries.too_large),
    Case(retries.redirect),
    Case(doubt.doubt_stays),
    Case(doubt.close),
    Case(expiry.clock_off),
    Case(stream.stream_cut),
    Case(stream.stream_resumes),
    Case(stream.stream_errors),
    Case(failover.members),
    Case(failover.leader_killed),
    Case(failover.replica_frozen),
    Case(failover.order),
    Case(doubt.no_majority),
    Case(load.crowd, alone=True),
    Case(expiry.after_the_ttl, Shape(ttl_s=expiry.TTL_S)),
    Case(security.tls, Shape(tls=True)),
    Case(security.untrusted, Shape(tls=True)),
    # The pages of all languages use the same accounts and keys.
    Case(calls.examples, Shape(replicas=1), fresh=True),
]
