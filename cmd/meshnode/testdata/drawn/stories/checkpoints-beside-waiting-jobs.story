# The holders of a new checkpoint do not all send it again, nor ask for its job at the same moment.
node n0
node n2
node n3
node n5
node n6
node n7
script j1 copies=14 : checkpoint; sleep 12s
await j1
