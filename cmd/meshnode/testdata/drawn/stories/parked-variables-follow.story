# The keys of parked jobs reach a worker that joins later, and then replaces all others.
node n0 window=1
node n1 guest
node n2 late
script q1 by=n1 env copies=6 : print; sleep 12s
idle 5s
join n2
idle 20s
drain n0
