"""multiprocessing.connection.wait, which works with the pipes and sentinels of this package."""

from multiprocessing.connection import wait as wait
