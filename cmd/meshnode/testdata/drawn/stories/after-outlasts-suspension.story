# The node is suspended while it asks for dependencies. That time must not lengthen its rest before it asks again.
node n0 slots=3
node n1 laptop late
script j1 by=n0 : remove in.txt; remove out.txt; sleep 3s; print; write out.txt; append out.txt; read out.txt
await j1
idle 2s
crowd j2 by=n0 : sleep 12s
idle 1s
suspend n0
idle 1m30s
recover n0
crowd j3 by=n0 : sleep 12s
await j1
suspend n0
idle 20s
recover n0
delete out.txt by=n0
script j4 by=n0 project after=j1 priority return=. wait : sleep 1s; append in.txt; append in.txt; read out.txt; remove in.txt; token; print
idle 2s
suspend n0
