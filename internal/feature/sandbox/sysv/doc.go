// Package sysv gives confined commands System V shared memory and semaphores of their own, on Linux.
//
// Concurrency: a Namespace is safe for concurrent use.
package sysv
