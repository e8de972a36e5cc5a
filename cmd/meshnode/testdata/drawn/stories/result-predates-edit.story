# A returned file is older than an edit that it lacks.
node n0
script j1 project : sleep 1s; write out.txt
edit in.txt
fetch j1
