"""The messages between a program, its node and its workers.

frames encodes them, link matches requests with their answers, and welcome is the first answer.
"""
