# A warning names a file that both the user and a dependency have changed.
node n0
script j1 project : write in.txt
edit in.txt
script j2 project after=j1
