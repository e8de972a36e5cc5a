# A checkpoint does not bring back an input that the user has removed since.
node n0
edit out.txt by=n0
script j1 by=n0 : append out.txt; checkpoint; exit; read cfg.txt
await j1
delete out.txt by=n0
retry j2 of=j1 fixed resume
await j2
fetch j2
