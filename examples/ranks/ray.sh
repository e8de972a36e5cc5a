#!/bin/sh
# Starts Ray on all ranks, and runs a Python program on the first:
#
#   meshnode submit --wait --nodes 2 --first-only --project --mount mesh:/texts:/data ray.sh ray_words.py /data
set -eu
export RAY_ADDRESS="$MASTER_ADDR:$MASTER_PORT" RAY_USAGE_STATS_ENABLED=0
RAY_AUTH_TOKEN=$(python -c 'import secrets; print(secrets.token_hex())')
export RAY_AUTH_TOKEN # ssh passes it on, like every variable that this script sets
export RAY_TMPDIR=/tmp # the paths of its sockets must be short
# Ray would take all of each machine, and not what the rank has reserved.
share="--num-cpus $OMP_NUM_THREADS --object-store-memory ${OBJECT_STORE_BYTES:-100000000}"

# Without this file, the head asks the metadata services of several clouds where it runs.
settings=$(mktemp -d)
echo '{}' >"$settings/ray_bootstrap_config.yaml"

address() { getent ahostsv4 "$1" | awk '{ print $1; exit }'; }

# shellcheck disable=SC2086 # $share has several words
HOME=$settings ray start --head --node-ip-address "$(address "$MASTER_ADDR")" --port "$MASTER_PORT" --include-dashboard=false $share >&2
for host in $(echo "$MESHNODE_HOSTS" | tr , ' '); do
    # shellcheck disable=SC2029 # this rank expands them
    [ "$host" = "$MASTER_ADDR" ] || ssh -n "$host" "ray start --address $RAY_ADDRESS --node-ip-address $(address "$host") $share" >&2
done

# Ray ends with this script.
python "$@"
