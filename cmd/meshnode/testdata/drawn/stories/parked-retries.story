# Jobs are parked between their attempts, and that costs them none.
node n0 window=1
node n1
script q1 copies=4 tries=3 : print; exit
call q2 copies=4 durable=plain tries=3 : exit
each q3 copies=4 tries=3 : exit
script q4 copies=4 tries=25 : flaky; print
