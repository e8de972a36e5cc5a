# A script that is canceled while it waits to run again returns the files of its checkpoint.
node n0
script j1 preemptible return=out.txt : write out.txt; checkpoint; sleep 12s
idle 3s
crowd j2 : sleep 12s
idle 2s
cancel j1
