# The user restores a file that a job has removed, sends it to the next job, and removes it again. That removal is the user's.
node n0
script j1 by=n0 project : remove in.txt
fetch j1
edit in.txt by=n0
script j2 by=n0 after=j1 project : write in.txt
idle 2s
rename in.txt by=n0 to=sub/log.txt
await j2
fetch j2
