// Package machine queries the resources of the local machine: memory, cores, disk space
// and the open file limit.
//
// Results are not cached. Each function takes milliseconds and has no lasting side effects. A value
// that cannot be determined is reported as zero or an error, never guessed. All functions are safe
// for concurrent use.
package machine
