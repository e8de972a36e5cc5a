# A fetch, and not the user, has removed a file that the next job writes again.
node n0
script j1 by=n0 project : sleep 3s; remove cfg.txt
script j2 by=n0 project after=j1 : write cfg.txt
fetch j1
fetch j2
