# Parked jobs of each kind run once all nodes are back, except the one that was canceled.
node n0 window=1
node n1
node n2
script q1 copies=6 : sleep 12s
script j1 array=3 tries=2 : print
script j2 : print
each q2 copies=4 : print
call q3 durable=delayed copies=4 : sleep 1s
call q4 array=2 tries=25 : flaky
script q5 ranks copies=4 : sleep 1s
idle 3s
cancel j2
kill n0
kill n1
kill n2
idle 20s
recover n0
recover n1
recover n2
