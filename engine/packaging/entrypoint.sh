#!/bin/sh
# The image runs `assize` with its arguments. Without any it serves, or shows the demo if it has no configuration.
config=/etc/assize/replica.toml
if [ $# -gt 0 ]; then
    exec assize "$@"
elif [ -e $config ] || [ -n "$(find /var/lib/assize -type f -print -quit)" ]; then
    # A volume with files and no configuration is a mistake, and must not end with the demo's 0.
    exec assize serve --config $config
fi
echo "There is no $config, so this is the demo. Mount a configuration there to run a replica." >&2
exec assize demo --dir /var/lib/assize
