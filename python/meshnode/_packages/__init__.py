"""Describes a program's modules and installed packages, and decides which of them a worker needs.

modules covers the program's own code. For installed code, distributions reads the metadata,
package_source offers it to workers with its bytecode, and package_choice decides with wheel_tags whether to copy it.
"""
