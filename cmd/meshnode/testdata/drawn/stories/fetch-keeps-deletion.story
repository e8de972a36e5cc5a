# A file that the user has deleted since it was sent stays deleted.
node n0
script j1 project : append in.txt
delete in.txt
fetch j1
