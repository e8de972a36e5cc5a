# job wait outlasts an outage that begins before its node has heard of the job.
node n0
node n1 guest
node n2 guest
node n3 laptop guest
script j1 by=n3 : sleep 12s; print
watch j1 by=n1
cut n1
idle 1m30s
recover n1
