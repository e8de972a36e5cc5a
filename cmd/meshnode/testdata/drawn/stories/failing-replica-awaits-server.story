# A laptop that coordinates a failing service does not offer a replica to itself without end while the server gathers tickets.
node n0
node n1 laptop gpus far
service j1 by=n1 : sleep 6s
idle 5s
stop n1
idle 20s
recover n1
idle 1m30s
stop n1
