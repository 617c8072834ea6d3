#!/bin/sh
# A replica in its container: formatted at its first start, with what all three agree on.
# `start.sh --rejoin` only formats a volume that replaces a lost one.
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
if [ $# -gt 0 ] || [ ! -e /var/lib/assize/data/superblock.0 ]; then
    assize format --config "$config" --replicas 3 \
        --cluster "$ASSIZE_CLUSTER" --routing-seed "$ASSIZE_ROUTING_SEED" --body-seed "$ASSIZE_BODY_SEED" \
        --warden-capacity 4M --entity-capacity 1M "$@"
fi
[ $# -eq 0 ] || exit 0

stopped='' code=0
trap 'stopped=yes; kill -TERM $! 2> /dev/null || true' TERM INT
assize serve --config "$config" &
wait $! || code=$?
if [ -n "$stopped" ]; then
    # The signal has ended the wait, and not yet the replica.
    code=0
    wait $! || code=$?
    exit "$code"
fi
# Docker restarts the container after any exit. These codes wait for a person, so it stays up and unhealthy instead.
case $code in 2 | 4 | 6 | 7 | 8)
    echo "The replica ended with code $code. Mend the cause, and then restart this container." >&2
    sleep infinity &
    wait $! || true
    ;;
esac
exit "$code"
