# Holders of checkpoints ask little about jobs that run, or have failed.
node n0
node n2
node n3
node n5
node n6
node n7
script j1 copies=14 : checkpoint; sleep 20s; exit 1
await j1
