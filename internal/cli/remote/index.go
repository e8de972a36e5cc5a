package remote

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// maxShardEntries bounds each of the 256 files of an index. The entries that were used longest ago go first.
const maxShardEntries = 1000

// Index remembers the CIDs of the versions of objects that were downloaded. It holds no URLs, only hashes.
// An entry is only a hint: the caller checks that the mesh has the content, and a lost one costs a download.
// So concurrent commands need no lock.
//
// The zero value keeps its files in the user's cache directory. An Index is not safe for concurrent use.
type Index struct {
	shards map[string]shard // those that were read, by their names
}

type shard map[string]indexEntry

type indexEntry struct {
	CID         protocol.CID `json:"cid"`
	Used        int64        `json:"used"` // in Unix seconds
	Compression string       `json:"compression,omitempty"`
}

// Lookup returns the CID of an object's version, or the zero CID.
func (x *Index) Lookup(o Object) protocol.CID {
	if !o.isReusable() {
		return ""
	}
	s, key := x.find(o)
	return s[key].CID
}

// Compression returns that of an object which Lookup has found.
func (x *Index) Compression(o Object) string {
	s, key := x.find(o)
	return cmp.Or(o.Compression, s[key].Compression)
}

func (v Version) isReusable() bool { return v.tag != "" && !v.noReuse }

// Remember records the CID of an object's version, if a later command can recognize that version.
func (x *Index) Remember(o Object, content protocol.CID) {
	if o.isReusable() && content.Defined() {
		s, key := x.find(o)
		s[key] = indexEntry{content, time.Now().Unix(), o.Compression}
	}
}

func (x *Index) find(o Object) (s shard, key string) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %d", o.address, o.resource(), o.tag, o.Size))
	name, key := hex.EncodeToString(sum[:1]), hex.EncodeToString(sum[1:])
	if x.shards == nil {
		x.shards = map[string]shard{}
	}
	if x.shards[name] == nil {
		x.shards[name] = readShard(name)
	}
	return x.shards[name], key
}

func indexDir() (string, error) {
	dir, err := os.UserCacheDir()
	return filepath.Join(dir, "meshnode", "urls"), err
}

// readShard returns an empty shard for a file that is missing or damaged.
func readShard(name string) (s shard) {
	dir, err := indexDir()
	if err != nil {
		return shard{}
	}
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil || json.Unmarshal(text, &s) != nil || s == nil {
		return shard{}
	}
	return s
}

// Save writes the entries to the disk.
func (x *Index) Save() error {
	if len(x.shards) == 0 {
		return nil
	}
	dir, err := indexDir()
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	for name, s := range x.shards {
		if err == nil {
			err = s.save(filepath.Join(dir, name))
		}
	}
	x.shards = nil
	return err
}

func (s shard) save(path string) error {
	newestFirst := slices.SortedFunc(maps.Keys(s), func(a, b string) int { return cmp.Compare(s[b].Used, s[a].Used) })
	for _, key := range newestFirst[min(len(s), maxShardEntries):] {
		delete(s, key)
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return disk.ReplaceFile(path, text, false)
}
