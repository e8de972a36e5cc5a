# A job with sealed variables runs on a worker that has joined since.
node n0
node n1 late
node n2 guest
service j1 by=n2 project-all : print
join n1
idle 20s
drain n0
