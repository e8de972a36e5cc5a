package entries

import (
	"errors"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// These functions work on a store before its node has joined a mesh.

// WasUsed reports whether a node of any release has run on a store.
func WasUsed(store *storage.Entries) bool {
	for bucket := range protocol.EntryBuckets {
		if _, count := store.Sum(bucket); count > 0 {
			return true
		}
	}
	_, err := store.Coverage()
	return err == nil
}

// CountLive returns the number of entries in a store that are not deleted.
func CountLive(store *storage.Entries) (count int, err error) {
	err = eachVersion(store, func(v protocol.Version) error {
		_, e, err := store.Get(v.Name)
		if err == nil && !e.Deleted {
			count++
		}
		return err
	})
	return count, err
}

// ForgetMesh drops the entries of a mesh that the node has abandoned. In its new mesh, their tombstones
// would delete the entries that have the same names.
func ForgetMesh(store *storage.Entries) error { return eachVersion(store, store.Drop) }

// eachVersion calls f, which may modify the store, for every entry.
func eachVersion(store *storage.Entries, f func(protocol.Version) error) error {
	var all []protocol.Version
	var errs []error
	for bucket := range protocol.EntryBuckets {
		errs = append(errs, store.Versions(bucket, protocol.EntryName{}, func(v protocol.Version) (bool, error) {
			all = append(all, v)
			return true, nil
		}))
	}
	for _, v := range all {
		errs = append(errs, f(v))
	}
	return errors.Join(errs...)
}
