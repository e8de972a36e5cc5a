# The attempts of a Go function are spaced, and outlast a short outage.
node n0
call j1 tries=25 : flaky
