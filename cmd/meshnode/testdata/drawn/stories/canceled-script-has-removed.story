# A canceled script has only removed a file, and its fetch removes that here.
node n0
script j1 by=n0 project : remove cfg.txt; sleep 12s; write cfg.txt
await j1
cancel j1
fetch j1
