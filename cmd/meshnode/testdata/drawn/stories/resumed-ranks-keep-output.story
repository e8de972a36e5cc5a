# A script with ranks that resumes from a checkpoint keeps the standard output of every rank.
node n0
node n1
node n2
node n3
node n4 far
own n2 person=ada by=n0
own n3 person=ada by=n2
own n0 person=bob by=n2
script j1 by=n2 return=cfg.txt tries=2 project-all ranks : write cfg.txt; token; append cfg.txt; write cfg.txt; read cfg.txt; read cfg.txt; checkpoint
map j2 by=n2 : sleep 1s
cancel j2 by=n2
await j2
idle 1s
cancel j2
pause n1
export variable by=n2
call j3 by=n1 copies=8 durable=delayed : sleep 1s; flaky
own n4 person=ada by=n2
pause n4
idle 5s
idle 1s
