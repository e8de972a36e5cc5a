# A job waits while the only worker, in another region, is busy.
node n0
node n1 far
script j1 on=n1 : sleep 12s
idle 5s
script j2 on=n1
