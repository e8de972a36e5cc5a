// Package machine asks the machine and its kernel what they have: memory,
// limits of the control group, room on disks, file descriptors, and which
// layers of a sandbox work here.
//
// Each function asks afresh, changes nothing that outlives it, and takes
// milliseconds. What cannot be asked here is said to be unknown, with a zero or
// an error, and never guessed. All may be called from any goroutine.
package machine
