// Package namespace makes the decisions of the shared tree: what the versions of a path look like
// to a user, and which of them a write replaces.
//
// Every function is pure. It takes the state of a path, and the time or a random number where it
// needs one, and returns a new state without modifying its arguments. Package meshfs supplies the
// states and stores the results.
package namespace
