# Waiting Go jobs send few messages, and start by priority and then in the order of their submission.
node n0
node n1
call j1 copies=14 : sleep 3s
call j2 priority : sleep 1s
