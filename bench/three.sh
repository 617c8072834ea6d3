# What the scripts share that run three replicas on loopback, in the directory $scratch with the programs in $ASSIZE_BIN.

started=()
clients=127.0.0.1:28400,127.0.0.1:28410,127.0.0.1:28420

# begin NAME: builds the programs unless ASSIZE_BIN names them, and makes $scratch. Nothing outlasts the script.
begin() {
    need_commands jq curl
    if [ -z "${ASSIZE_BIN:-}" ]; then
        cargo build --profile dist --locked --bin assize --bin assize-load --bin assizectl
        ASSIZE_BIN=${CARGO_TARGET_DIR:-target}/dist
    fi
    scratch=$(mktemp -d "${TMPDIR:-/var/tmp}/assize-$1-XXXXXX")
    trap 'kill -9 "${started[@]}" 2> /dev/null; wait 2> /dev/null; rm -rf "$scratch"' EXIT
    "$ASSIZE_BIN/assize" secret "$scratch/secret" > /dev/null
}

# configure REPLICA TABLES: a replica above 2 joins later.
configure() {
    local founders='"127.0.0.1:28500", "127.0.0.1:28510", "127.0.0.1:28520"'
    [ "$1" -lt 3 ] || founders=
    cat > "$scratch/$1.toml" << END
replica = $1
data_directory = "$scratch/$1"
cores = { assignments = [{ cpu = 0, shards = [0] }], pin = false }
listen = { client = "127.0.0.1:284${1}0", federation = "127.0.0.1:285${1}0", http = "127.0.0.1:286${1}0" }
federation = { replicas = [$founders], secret_file = "$scratch/secret" }
$2
END
}

# found TABLES OPTIONS OF FORMAT...: starts the three, and waits until they are ready.
found() {
    local replica
    for replica in 0 1 2; do
        configure "$replica" "$1"
        "$ASSIZE_BIN/assize" format --config "$scratch/$replica.toml" --replicas 3 --cluster a1 --routing-seed 1 --body-seed 2 \
            "${@:2}" > /dev/null
        "$ASSIZE_BIN/assize" serve --config "$scratch/$replica.toml" > "$scratch/$replica.log" 2>&1 &
        started+=($!)
    done
    for replica in 0 1 2; do await "$replica" .ready; done
}

# get REPLICA PATH
get() {
    curl --silent --show-error --fail --retry 60 --retry-delay 1 --retry-all-errors "http://127.0.0.1:286${1}0$2"
}

# ask REPLICA FILTER: prints a member of its status.
ask() { get "$1" /v1/status | jq "$2"; }

# await REPLICA FILTER: waits until that is true, for ten minutes at most.
await() {
    local deadline=$((SECONDS + 600))
    until [ "$(ask "$@" 2> /dev/null)" = true ]; do
        [ "$SECONDS" -lt "$deadline" ] || { echo "replica $1 never had $2" >&2; tail -n 20 "$scratch"/*.log >&2; exit 1; }
        # Asking more often would take CPU time from the replicas.
        sleep 0.5
    done
}
