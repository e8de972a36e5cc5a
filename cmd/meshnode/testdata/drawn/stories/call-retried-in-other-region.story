# Each region has its own keys, but a call is still retried only once.
node n0
node n1 far
call j1 durable=plain : exit
retry j2 of=j1
