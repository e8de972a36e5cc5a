// Package treefs provides open files on top of the shared tree, in which content is immutable and a
// file can only be replaced. The mount and the WebDAV server are built on it. Use [New].
//
// An open file is a snapshot. [FS.Open] looks up the current version (close-to-open consistency),
// and a lease keeps its content from being collected. Reads fetch blocks, with read-ahead. The first
// write copies the content to a spool file on the local disk. Handles that opened the same version
// share it, and see each other's writes at once. [Handle.Flush] and [Handle.Close] save the spool
// and name the version that it began from, so the tree keeps a concurrent edit as a conflict file.
// To the trash, all flushes between an open and the last close are one save.
//
// [Handle.Lock] takes advisory locks. They exclude each other locally as POSIX specifies. While a
// path has any lock, the FS holds the path's lease, which excludes every other FS. Taking a lock
// moves the handle to the current version, and releasing it saves the file.
//
// [FS.Stat] may return attributes that are up to [AttributeTTL] old, but never caches that a path is
// missing. Local changes are visible at once.
//
// With [Options].Grace, operations wait for nodes that are out of reach instead of failing (outage.go).
//
// All methods are safe for concurrent use. Mutexes are taken in this order: pathLocks.turn,
// Handle.mu, file.saving, file.content, FS.mu, file.mu.
package treefs
