# A read after an append cannot have led to a header, so the rows are merged.
node n0
delete cfg.txt by=n0
script j1 by=n0 array=2 project : append cfg.txt; read cfg.txt
await j1
fetch j1
