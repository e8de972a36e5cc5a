// Package overlay mounts a writable copy of an unpacked image, with the files and mount points that a command needs.
//
// An image hides the machine's directories even with --allow-exec, because scripts for containers treat
// directories such as /data or /work as disposable.
//
// A [Draft] plans those additions in memory. A [Layer] keeps them on disk for the next command, which usually needs
// the same, because creating and removing directories would take longer than all else. The image is untrusted, so
// every path is resolved as if it were the root directory, and nothing is ever written through one of its links.
//
// Concurrency: a Draft and a Layer belong to one goroutine.
package overlay
