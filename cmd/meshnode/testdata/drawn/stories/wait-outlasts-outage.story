# job wait goes on waiting while no coordinator answers.
node n0
node n1 guest
script j1 by=n1 : sleep 12s
watch j1
stop n0
idle 90s
