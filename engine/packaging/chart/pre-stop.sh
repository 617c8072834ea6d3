#!/bin/sh
# Keeps the replica of a deleted pod running until it may stop.
program=$1
deadline=$(($(date +%s) + $2))
peers=$3
kubernetes=$4
shift 4
others=
for host; do
    [ "${host%%.*}" = "$(uname -n)" ] || others=${others:+$others,}$host:7600
done

resolves() { getent hosts "$1" > /dev/null; }
# The name of the peers is also missing while DNS fails.
is_uninstalled() { ! resolves "$peers" && resolves "$kubernetes" && ! resolves "$peers"; }
# Such a replica is part of no majority.
is_leaderless() { "$program" ctl ready 2>&1 | grep -q -e 'hears no leader' -e 'a rule hangs'; }

while [ "$(date +%s)" -lt "$deadline" ]; do
    why=$("$program" cluster may-stop --others "$others" 2>&1)
    # A program of release 0.3 lacks that command, and exits with 2.
    case $? in 0 | 2) break ;; esac
    if is_uninstalled || is_leaderless; then
        break
    fi
    [ "$why" = "$said" ] || printf 'The pod waits before it stops. %s\n' "$why" > /proc/1/fd/2
    said=$why
    sleep 2
done
# The Service sends callers here for a moment longer.
sleep 3
