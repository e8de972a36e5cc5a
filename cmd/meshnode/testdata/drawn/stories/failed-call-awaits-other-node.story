# A node on which a Go function has failed does not take it back from the queue of another.
node n0
node n1
break n1
call j1 on=n0 : sleep 12s
call j2 : sleep 1s
idle 20s
