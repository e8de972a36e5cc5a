// Package storage stores a node's data: content-addressed blocks and a small key-value database. On
// top of blocks, it reads and writes files and directories (as UnixFS, with the same CIDs as IPFS
// tools) and cuts inputs into the splits that tasks read. This stores a file and reads it back:
//
//	store, err := storage.Open(dir)
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer store.Close()
//	root, _, err := storage.Write(ctx, store, strings.NewReader("hello")) // root is the file's CID
//	if err != nil {
//		log.Fatal(err)
//	}
//	file, err := storage.NewFile(ctx, store, root) // an io.Reader
//
// The names that matter are [Open], [Store], [Getter], [Putter], [Write], [Import], [NewFile], [CutInputs], [Store.Hold]
// and [Store.Collect].
//
// The package is low-level: a store is local to one node, and replicates nothing. To keep files in a mesh, use
// package node. The functions that handle content need only the one-method interfaces [Getter] and [Putter],
// which a Store implements. A Getter may also fetch from other nodes, so these functions read only the blocks
// that they need.
//
// [Store.Delete] removes one block, and [Store.Collect] removes all unreferenced ones. A collection
// retains the roots that its caller lists, leases ([Store.Lease], which survive a restart), guards
// ([Store.Guard], for readers) and holds ([Store.Hold], for writes that have no root yet).
// [Store.Scrub] detects corruption on disk.
//
// [ImportInPlace] makes the leaves of a local file readable without copying them, and a
// [Scratch] does the same for shuffles. Such a reference never counts as a stored block.
// [Link] goes the other way, and gives a stored file a name outside the store.
//
// All methods of a Store are safe for concurrent use. A [File] and the reader returned by
// [Split.Open] are not, except for File.ReadAt. No goroutine outlives the function that started it,
// except that a File's read-ahead runs until its pending reads end. A Store runs a few background
// goroutines between Open and Close.
//
// Blocks may come from a hostile peer, so the names, sizes, depths and counts in them are validated
// before use.
package storage
