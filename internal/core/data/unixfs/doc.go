// Package unixfs reads and writes files and directories as UnixFS DAGs
// (https://specs.ipfs.tech/unixfs/). It writes Kubo's unixfs-v1-2025 profile, so the same files
// get the same CIDs, and it reads everything that the format allows. Names, sizes, depths and
// counts in a block are validated before use.
//
// An FS is safe for concurrent use. A File and a Partitions are not, except for File.ReadAt. A
// File's read-ahead goroutines run until their pending reads end, and those of a Partitions until
// Close. No other goroutine outlives the call that started it.
package unixfs
