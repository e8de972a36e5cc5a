# job result puts the files of each --return . where each itself does.
node n0
each j1 return=. : write out.txt
