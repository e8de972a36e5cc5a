# Three steps with a failure, a fix, a retry and edits between them leave the project as a local run does.
node n0
script j1 project-all wait : read in.txt; append in.txt; write out.txt
edit out.txt
script j2 project-all wait after=j1 : read out.txt; write cfg.txt; write sub/log.txt; exit; append out.txt
retry j3 of=j2 fixed
fetch j3
edit in.txt
script j4 project-all wait after=j3 : read in.txt; read cfg.txt; read out.txt; append out.txt
