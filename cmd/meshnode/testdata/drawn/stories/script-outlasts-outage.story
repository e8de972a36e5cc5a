# The attempts of a script are spaced, and outlast a short outage.
node n0
script j1 tries=25 : flaky
