"""Pickles calls, results and the globals that they use.

messages is the fast pickler, and values the complete one. definitions decides which globals travel
with a call, as snapshots or recipes. unpickling has the functions that these pickles call. Large
parts stay out of a pickle (split_pickles), and travel as blobs.
"""
