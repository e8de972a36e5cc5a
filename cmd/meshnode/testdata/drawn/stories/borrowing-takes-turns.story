# Jobs that no region can run do not keep another from borrowing a worker. They come last, because the waiting jobs
# are canceled in order when the story has ended.
node n0
node n1
node n2 far
drain n1
script j1 on=n0 : sleep 12s
script j2 on=n2 after=j1 : write out.txt
script j3 on=n1 copies=14 : sleep 1s
await j2
