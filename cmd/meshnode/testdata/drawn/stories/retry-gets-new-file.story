# A retry that resumes gets a replaced file, and not the checkpoint's version.
node n0
script j1 project : append in.txt; checkpoint; exit; read in.txt
retry j2 of=j1 fixed replace=in.txt resume
