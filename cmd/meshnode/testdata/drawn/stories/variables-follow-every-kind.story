# The sealed variables of every kind of job follow it to workers that join while its submitter is offline.
node n0
node n1
node n2 late
node n3 late
node n4 guest
script j1 by=n4 : sleep 12s
script j2 by=n4 project-all ranks after=j1 : print
script j3 by=n4 project-all array=6 after=j1 : print; sleep 12s
each j4 by=n4 project-all array=6 : print; sleep 12s
schedule j5 by=n4 project-all : print
stop n4
join n2
join n3
drain n0
drain n1
idle 90s
