# A restore undoes the removal, even if an overwrite has ended in the same instant.
node n0
put b
put a
put a
trash a
restore a
