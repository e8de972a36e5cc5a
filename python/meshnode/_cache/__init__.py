"""Computes the keys of meshnode.cache (digests), and records what else a call reads (file_reads)."""
