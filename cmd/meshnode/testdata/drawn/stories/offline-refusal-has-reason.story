# The error of a submission says so if no node that stores jobs is online.
node n0
node n1 guest
stop n0
idle 5s
script j1 by=n1
