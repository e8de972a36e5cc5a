# The next attempt of a script with ranks leaves out the node of the rank that has failed.
node n0
node n1
node n2
break n1
script j1 tries=3 ranks : sleep 3s
script j2 tries=3 ranks : sleep 3s
