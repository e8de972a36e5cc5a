# A good retry undoes what only the failed run has done to the project.
node n0
script j1 project file=in.txt : write out.txt; write in.txt; exit; remove out.txt
fetch j1
retry j2 of=j1 fixed
fetch j2
