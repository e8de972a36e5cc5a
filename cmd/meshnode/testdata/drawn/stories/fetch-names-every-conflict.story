# Of several conflicts, job result names each one.
node n0
script j1 return=. : write in.txt; write cfg.txt
fetch j1
