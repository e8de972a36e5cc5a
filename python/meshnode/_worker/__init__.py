"""The side of a pool or process that runs on a node.

main is the entry point of worker.pyz. startup makes the process resemble a child of its program, with
importer and package_finder, and loop then runs the calls. Nothing here imports _caller.
"""
