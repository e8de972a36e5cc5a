# A job does not get a file that its dependency has removed.
node n0
script j1 project : remove in.txt
script j2 project after=j1 : read in.txt
