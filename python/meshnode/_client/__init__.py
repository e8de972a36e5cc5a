"""Talks to the node on this machine.

node finds or starts one, with binary, and opens a connection. A connection carries either the
requests of api or a session, which runs calls on workers. placement and progress describe a session
or a job to the node. receiver_process runs the same binary to write the files that tasks return,
or plain_receiver if that binary is too old.
"""
