# An array whose tasks may resume from each other's checkpoints gets a warning.
node n0
script j1 project array=2 own-checkpoint wait : checkpoint; read in.txt
again j2 of=j1
