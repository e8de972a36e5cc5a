#!/bin/sh
# Starts standalone Spark on all ranks, and passes its arguments to spark-submit:
#
#   meshnode submit --wait --nodes 2 --first-only --project --mount mesh:/texts:/data spark.sh spark_words.py /data
set -eu
master=spark://$MASTER_ADDR:$MASTER_PORT
cpus=$OMP_NUM_THREADS # what each rank has reserved
memory=${EXECUTOR_MEMORY:-512m}
export PYSPARK_PYTHON=python

spark-class org.apache.spark.deploy.master.Master --host "$MASTER_ADDR" --port "$MASTER_PORT" >&2 &
for host in $(echo "$MESHNODE_HOSTS" | tr , ' '); do
    # shellcheck disable=SC2029 # only $TMPDIR is meant for the other rank
    ssh -n "$host" "spark-class org.apache.spark.deploy.worker.Worker" \
        "--host $host --cores $cpus --memory $memory --work-dir \$TMPDIR/spark $master" >&2 &
done

# The application waits until all workers have joined. They end with this script.
spark-submit --master "$master" --executor-memory "$memory" --total-executor-cores $((NNODES * cpus)) \
    --conf spark.driver.host="$MASTER_ADDR" --conf spark.scheduler.minRegisteredResourcesRatio=1 \
    --conf spark.scheduler.maxRegisteredResourcesWaitingTime=10m "$@"
