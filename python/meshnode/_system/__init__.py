"""What any process of this package knows about its surroundings: its machine, sandbox, terminal and files."""
