# A job with sealed variables or a credential runs in another region if only that one can run it.
node n0
node n1 far gpus
script j1 gpu project-all : print
script j2 gpu project : token
