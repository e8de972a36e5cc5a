"""multiprocessing.connection.wait, which works with the pipes and sentinels of this package."""

from multiprocessing.connection import wait as wait

from ._client.connection import Connection as Connection  # earlier releases defined it here
