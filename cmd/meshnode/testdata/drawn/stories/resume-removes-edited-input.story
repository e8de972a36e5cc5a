# A resumed run reports that it has removed an input, although the checkpoint had replaced that.
node n0
script j5 project : append in.txt; checkpoint; remove in.txt; append out.txt; exit
fetch j5
retry j6 of=j5 fixed resume
fetch j6
