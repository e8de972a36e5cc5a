# A resumed script is told of the files that it lacks because it does not return them.
node n0
script j1 tries=2 : write out.txt; checkpoint; read out.txt; exit
