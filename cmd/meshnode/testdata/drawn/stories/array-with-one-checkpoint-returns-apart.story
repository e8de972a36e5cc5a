# The tasks of an array that share the name of their checkpoint return their files apart. A second run replaces them.
node n0
script j1 by=n0 array=2 own-checkpoint : append cfg.txt; append out.txt; checkpoint
await j1
fetch j1
again j2 of=j1
await j2
fetch j2
