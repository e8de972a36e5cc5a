# Lite nodes keep the files, keys, results and checkpoints of a node that is lost, and work that they cannot do waits.
node n0
node n1 lite
node n2 lite
script j1 by=n1 project : read in.txt; append in.txt; write out.txt
script j2 by=n1 project : write cfg.txt; checkpoint; exit
each j3 by=n1 array=2 return=out.txt : write out.txt
put a
set b
idle 20s
lose n0
idle 20s
call j4 by=n1 array=3 : sleep 1s
map j5 by=n2 array=3 : sleep 1s
script j6 by=n1 : print
fetch j1
