# Parked jobs follow their dependencies: they get their files, fail with them, and outlast their removal and a restart.
node n0 window=1
node n1
node n2
script q1 project copies=6 : sleep 6s
script j1 project : append in.txt; sleep 3s
script j2 project after=j1 : append in.txt; sleep 1s
script j3 project after=j2 : read in.txt; exit
script j4 project after=j3 : print
script j5 project : sleep 1s
script j6 project after=j5 : print
idle 2s
cancel j5
kill n1
idle 5s
recover n1
discard j1
fetch j2
