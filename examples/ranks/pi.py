"""Integrates 4 / (1 + x*x) with one MPI process for each CPU of each rank.

meshnode submit --wait --nodes 2 --first-only --project -- mpirun python pi.py
"""

from mpi4py import MPI

SLICES = 100_000

world = MPI.COMM_WORLD
mine = range(world.rank, SLICES, world.size)
pi = world.reduce(sum(4 / (1 + ((i + 0.5) / SLICES) ** 2) for i in mine) / SLICES)
hosts = world.gather(MPI.Get_processor_name())
if world.rank == 0:
    print(f"pi is {pi:.8f}, from {world.size} processes on {len(set(hosts))} hosts")
