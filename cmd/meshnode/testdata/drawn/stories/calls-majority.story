# Nodes that require a majority refuse calls without one, and finish the accepted ones.
node n0 majority
node n1
node n2
call j1 durable=keyed array=3 : sleep 6s
await j1
stop n1 shutdown
call j2 durable=keyed backoff=error : sleep 3s
kill n2
call j3 durable=keyed
call j4 durable=plain
idle 20s
call j5 durable=plain array=2
map j6 array=2 : sleep 1s
idle 5s
recover n1
idle 5s
call j7 durable=plain
