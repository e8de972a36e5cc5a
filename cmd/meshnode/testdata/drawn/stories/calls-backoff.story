# Calls and items keep their delays between attempts, and are retried only once.
node n0
node n1
call j1 durable=plain backoff=option : sleep 1s
call j2 durable=keyed backoff=error array=3 : sleep 1s
call j3 durable=keyed backoff=option tries=3 : exit
call j4 durable=delayed array=2 : exit
retry j5 of=j3
retry j6 of=j4
call j7 durable=plain array=6 : sleep 3s
idle 5s
cancel j7
retry j8 of=j7
