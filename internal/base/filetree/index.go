package filetree

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Identity identifies the bytes of a file.
type Identity struct {
	CID protocol.CID
	Sum [sha256.Size]byte // their SHA-256, or zero if it was not needed
}

// Index remembers the content of local files by their stamps, as Git's index does. It only saves time: one that
// is missing, damaged or unwritable knows no files. So does a nil *Index.
//
// An Index is not safe for concurrent use. Several processes may use one scope, because each record is true by
// itself. The last to save wins.
type Index struct {
	path    string
	today   uint32 // in days since the Unix epoch
	records map[pathKey]record
	dirty   bool
	devices map[uint64]fileSystem
}

// pathKey is a digest of a path. It lets a file's new version replace the old one. The stamp alone decides
// whether a record applies.
type pathKey [16]byte

func keyOf(path string) pathKey {
	sum := sha256.Sum256([]byte(path))
	return pathKey(sum[:])
}

type record struct {
	stamp   Stamp
	content Identity
	used    uint32 // the last day on which it was needed
}

// fileSystem says how far the stamps of a file system can be trusted.
type fileSystem int

const (
	// untrusted file systems generate their files, have no true change times, or can miss a write.
	untrusted fileSystem = iota
	native
	// nfs has true change times, but caches them until a file is opened. It cannot tell who writes to a file.
	nfs
)

// OpenIndex loads the index of a scope from the user's cache directory. A scope is any name for files that are
// usually sent together.
func OpenIndex(scope string) *Index {
	x := &Index{today: uint32(time.Now().Unix() / (24 * 60 * 60)), devices: map[uint64]fileSystem{}}
	if cache, err := os.UserCacheDir(); err == nil {
		x.path = filepath.Join(cache, "meshnode", "index", fmt.Sprintf("%x", keyOf(scope)))
	}
	x.records = loadRecords(x.path)
	return x
}

// Lookup returns the content of the file at path, which has the given stamp, if the index knows that version. Variant
// names what the caller has made of the file, and is empty for its own bytes.
func (x *Index) Lookup(path, variant string, stamp Stamp) (_ Identity, known bool) {
	if x == nil {
		return Identity{}, false
	}
	key := keyOf(path + "\x00" + variant)
	r, known := x.records[key]
	if !known || r.stamp != stamp {
		return Identity{}, false
	}
	if kind := x.fileSystemOf(path, stamp); kind == untrusted || kind == nfs && !opensWith(path, stamp) {
		return Identity{}, false
	}

	if r.used != x.today {
		r.used = x.today
		x.records[key] = r
		x.dirty = true
	}
	return r.content, true
}

// opensWith reports whether a file has a stamp once it is open.
func opensWith(path string, stamp Stamp) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	return err == nil && StampOf(info) == stamp
}

// Admits reports whether a file that is about to be read can be remembered. That requires that any write from
// now on changes its stamp. The caller must have taken the stamp from f, after the given time.
func (x *Index) Admits(f *os.File, stamp Stamp, taken time.Time) bool {
	if x == nil || !stamp.Mode.IsRegular() || !stamp.SettledAt(taken) {
		return false
	}
	kind := x.fileSystemOf(f.Name(), stamp)
	if kind != native {
		return kind == nfs
	}
	writing, _ := OpenForWriting(f) // only the first write to a mapped page sets the times
	return !writing
}

// Remember records the content of a file that Admits has accepted, and that still had its stamp after it was read.
func (x *Index) Remember(path, variant string, stamp Stamp, content Identity) {
	key, r := keyOf(path+"\x00"+variant), record{stamp, content, x.today}
	if x.records[key] != r {
		x.records[key] = r
		x.dirty = true
	}
}

func (x *Index) fileSystemOf(path string, stamp Stamp) fileSystem {
	kind, known := x.devices[stamp.Device]
	if !known {
		kind = classify(path)
		x.devices[stamp.Device] = kind
	}
	return kind
}
