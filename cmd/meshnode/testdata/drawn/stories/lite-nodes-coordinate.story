# Lite nodes coordinate every kind of job while the nodes that run it restart.
node n0
node n1
node n2 lite
node n3 lite
node n4 lite
script j1 by=n2 project-all : checkpoint; sleep 5s; print; write out.txt
script j2 by=n2 project after=j1 : read out.txt
script j3 by=n3 ranks : sleep 1s
schedule j4 by=n3 : print
service j5 by=n4 : print
idle 2s
kill n0
kill n1
idle 5s
recover n0
recover n1
