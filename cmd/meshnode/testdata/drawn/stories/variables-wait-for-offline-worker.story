# A job keeps its sealed variables while it waits for the only worker that can run it.
node n0
node n1 gpus
node n2 guest
stop n1
stop n2
recover n2
script j1 by=n2 gpu project-all : print
