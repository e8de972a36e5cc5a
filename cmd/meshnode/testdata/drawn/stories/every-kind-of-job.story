# Every kind of job and entry passes through a crash, and leaves no block behind.
node n0 slots=2
node n1
node n2 guest
script j1 by=n2 project : read in.txt; append in.txt; write out.txt; checkpoint; sleep 5s; print; token
fetch j1
script j2 by=n2 project-all wait after=j1 array=2 : read in.txt; checkpoint; print; write sub/log.txt
each j3 by=n2 array=2 return=out.txt file=cfg.txt : read cfg.txt; write out.txt
call j4 array=3 : sleep 2s
map j5 array=3 : sleep 1s
script j6 ranks return=. : write out.txt; read in.txt
service j7 env : print
schedule j8 : print
put a
set b
kill n1
idle 5s
recover n1
expire 9600h
