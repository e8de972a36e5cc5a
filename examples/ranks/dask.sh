#!/bin/sh
# Starts dask.distributed on all ranks, and runs a Python program on the first:
#
#   meshnode submit --wait --nodes 2 --first-only --project --mount mesh:/texts:/data dask.sh dask_words.py /data
set -eu
export DASK_SCHEDULER_ADDRESS="tcp://$MASTER_ADDR:$MASTER_PORT"
cpus=$OMP_NUM_THREADS # what each rank has reserved

dask scheduler --host "$MASTER_ADDR" --port "$MASTER_PORT" --no-dashboard >&2 &
for host in $(echo "$MESHNODE_HOSTS" | tr , ' '); do
    # shellcheck disable=SC2029 # this rank expands them
    ssh -n "$host" "dask worker $DASK_SCHEDULER_ADDRESS --host $host --nthreads $cpus --no-nanny --no-dashboard" >&2 &
done

# The scheduler and the workers end with this script.
python "$@"
