# Parked jobs, with their inputs and their variables, outlast a drain and the arrival of new coordinators.
node n0 window=1
node n1
node n2 guest
node n3 late
node n4 late
script q1 by=n2 project env copies=10 : read in.txt; sleep 12s
script j1 by=n2 project after=q1 : read in.txt
call q2 by=n2 durable=keyed copies=6 : sleep 6s
join n3
idle 5s
drain n1
join n4
