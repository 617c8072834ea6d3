#!/bin/sh
# A replica in its container: formatted at its first start, with what all three agree on.
set -eu

# Whoever may look into the container's environment has it anyway; on hosts of their own it is a file from the start.
if [ ! -e /var/lib/assize/secret ]; then
    (umask 077 && echo "$ASSIZE_SECRET" > /var/lib/assize/secret)
fi
unset ASSIZE_SECRET
config=/etc/assize/replica.toml
# The broker's name exists only with the profile `kafka`. Then the connector runs beside the replica.
if getent hosts kafka > /dev/null; then
    config=/var/lib/assize/replica.toml
    cat /etc/assize/replica.toml /etc/assize/kafka.toml > "$config"
    while true; do
        assize kafka serve --config "$config" || sleep 5
    done &
fi
if [ ! -e /var/lib/assize/data/superblock.0 ]; then
    assize format --config "$config" --replicas 3 \
        --cluster "$ASSIZE_CLUSTER" --routing-seed "$ASSIZE_ROUTING_SEED" --body-seed "$ASSIZE_BODY_SEED" \
        --warden-capacity 4M --entity-capacity 1M
fi

# Docker would restart after any failure. The codes 2, 4, 6 and 7 wait for a person, so this script restarts instead.
stopped=''
trap 'stopped=yes; kill -TERM "${replica:-}" 2> /dev/null || true' TERM INT
for _ in 1 2 3 4 5; do
    assize serve --config "$config" &
    replica=$! code=0
    wait "$replica" || code=$?
    if [ -n "$stopped" ]; then
        # The signal has ended the wait, and not yet the replica.
        code=0
        wait "$replica" || code=$?
        break
    fi
    case $code in 0 | 2 | 4 | 6 | 7) break ;; esac
done
exit "$code"
