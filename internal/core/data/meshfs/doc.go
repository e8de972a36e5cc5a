// Package meshfs implements the shared tree: the directories, files and symbolic links that all nodes of
// a region see.
//
// Each path is a replicated entry whose state is a set of versions (protocol.FileState). Package
// namespace decides what a state looks like and what a write does to it; this package runs those
// decisions against the entries and the content store. It keeps three invariants across entries:
//
//   - A name holds its content. Content is replicated and pinned before it is named, and unpinned
//     only after its version is gone (save.go). A node also keeps content that a name it stores
//     refers to (retain.go), and lost pins are restored (repin.go).
//   - A live entry keeps its directories alive. If a merge leaves one without a parent, the parent is
//     created again (orphans.go).
//   - Concurrent versions are never discarded. They appear as conflict files.
//
// A removal or an overwrite puts the old version into the trash before it unpins that (trash.go), with
// a time that is in the order of events even if clocks differ (clock.go). A restore first makes a plan, and then
// changes only the paths in it (restore_plan.go).
//
// Operations on several names, such as moving a directory, are not atomic.
//
// Create a [Tree] with [New] and call [Tree.Run] once for the background repairs. All methods are
// safe for concurrent use. Type node.Tree documents the operations for users.
package meshfs
