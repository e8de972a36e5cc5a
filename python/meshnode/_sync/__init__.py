"""Objects that processes on different machines share, such as locks and pipes.

Each object is hosted by the process that created it, and shares routes the requests of other
processes to it. sync_hosts holds the state of locks, and pipe_host serves the pipe_ends.
"""
