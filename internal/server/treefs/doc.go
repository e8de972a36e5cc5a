// Package treefs makes files that can be opened out of the shared tree of a mesh, where
// the content of a file is never changed, only replaced: it is what a mounted file system
// and a file server have in common.
//
// Enter it through [New], which returns an [FS]. A file that is open for reading has its
// content fetched in blocks, a little ahead of who reads it. One that is written is a spool,
// a temporary file of this machine, which all who have it open here share: they see what the
// others write at once. It is put into the tree by [Handle.Flush] and [Handle.Close], not by
// each write, so others see it then.
//
// What is under a name is remembered for [Remember]; what was changed here is known at once.
//
// Concurrency: all methods may be called from any goroutine. Close ends what was begun to
// read ahead, and waits for it.
package treefs
