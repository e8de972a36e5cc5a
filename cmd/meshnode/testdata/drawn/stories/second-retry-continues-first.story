# A script is submitted again under its name, and is retried twice by that name. The second retry continues the first.
node n0
script j1 project : append in.txt; print; checkpoint; exit; write cfg.txt
again j2 of=j1
retry j3 of=j2 replace=cfg.txt resume
fetch j3
retry j4 of=j2 fixed resume
fetch j4
