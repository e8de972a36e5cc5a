# A worker in another region fetches a checkpoint from the job's holders.
node n0
node n1
node n2 far
script j2 by=n1 on=n2 project : append cfg.txt; read cfg.txt; read cfg.txt; checkpoint; exit; checkpoint
fetch j2
retry j5 of=j2 replace=cfg.txt resume
fetch j5
