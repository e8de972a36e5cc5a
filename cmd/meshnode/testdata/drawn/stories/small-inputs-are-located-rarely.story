# Jobs with small inputs that wait do not all ask for the inputs' holders every few seconds.
node n0
node n1
node n2
node n3
node n4
node n5
node n6
node n7
call j1 by=n7 durable=keyed copies=14 : sleep 12s
idle 20s
