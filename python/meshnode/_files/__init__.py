"""Moves files between a program and its workers.

To a worker: contents names a set of files, filesets stores it in the mesh in the format of tar, transfer
brings it to a pool's workers, and package_cache gets it from their nodes. project_files and tree_files use these
for the files argument. lookups notices which other paths tasks want.

Back to the program: file_watch finds what tasks wrote, file_return sends it, file_receiver has the
meshnode program apply it, and stray_files and outside_writes find what cannot come back. workspaces connects
them to the workers of a pool.
"""
