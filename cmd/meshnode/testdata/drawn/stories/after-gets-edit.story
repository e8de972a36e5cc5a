# An edit of a file that has come back reaches the next job.
node n0
script j1 project wait : write in.txt
edit in.txt
script j2 project after=j1 : read in.txt
