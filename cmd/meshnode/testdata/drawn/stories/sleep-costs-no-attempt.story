# A laptop that sleeps costs a job no attempt.
node n0
node n1 laptop
script j1 on=n1 : sleep 40s
call j2 on=n1 tries=2 : sleep 40s
await j1
suspend n1
idle 100s
recover n1
idle 10s
suspend n1
idle 100s
recover n1
