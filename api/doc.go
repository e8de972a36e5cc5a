// Package api defines the specs, statuses and errors that a node's services share with their
// callers.
//
// Package node re-exports everything here under the same names, so programs that embed a node do
// not need to import this package. It holds plain data only: nothing in it does I/O or keeps
// state.
package api
