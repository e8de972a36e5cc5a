# A node on which everything fails does not use up the attempts of tasks that succeed elsewhere.
node n0
node n1
break n1
script j1 array=6 tries=3 : sleep 12s
idle 90s
