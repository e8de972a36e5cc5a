"""Computes the keys of meshnode.cache (digests), and notices the files that a key omits (file_reads)."""
