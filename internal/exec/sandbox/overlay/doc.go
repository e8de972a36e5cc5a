// Package overlay makes a writable copy of an unpacked image, and completes it for one command.
//
// The image is untrusted, so every path is resolved as if the copy were the root directory. That is safe only
// while no other process uses the copy and nothing is mounted inside it.
//
// Concurrency: a Tree belongs to one goroutine.
package overlay
