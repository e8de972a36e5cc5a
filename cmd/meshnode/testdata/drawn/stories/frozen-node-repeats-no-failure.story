# Neither a frozen node nor a rank that it has left behind makes a failed task run again and again.
node n0
node n1
node n2
node n3
script j1 ranks : sleep 2s; exit
await j1
idle 1s
call j2 : sleep 3s; exit
freeze n1
idle 90s
