# A file that a job writes is its output even if it was sent with the same content, so a second fetch may restore it.
node n0
each j1 project : write cfg.txt; sleep 3s
again j2 of=j1
delete cfg.txt
fetch j2
