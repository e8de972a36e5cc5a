package credfile

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// rulesVersion must be incremented whenever the rules change, so that histories are scanned again.
const rulesVersion = 1

// scanCache remembers the last scan of one repository. It only saves time: one that is missing, damaged or unwritable
// knows no objects.
type scanCache struct {
	// Clean has the sorted prefixes of all objects that the repository had when it last held no credential.
	Clean []byte
	Found finding

	path     string
	prefixes []uint64
}

// openCache loads the cache of a repository from the user's cache directory.
func openCache(dir string) *scanCache {
	c := &scanCache{}
	top, err := os.UserCacheDir()
	if err != nil {
		return c
	}
	dir, _ = filepath.Abs(dir) // any name is correct, because an ID stands for its content
	path := filepath.Join(top, "meshnode", "histories", fmt.Sprintf("%d-%x", rulesVersion, sha256.Sum256([]byte(dir))))
	content, err := os.ReadFile(path)
	if err != nil || protocol.Decode(content, c) != nil {
		c = &scanCache{}
	}

	c.path = path
	for chunk := range slices.Chunk(c.Clean, prefixSize) {
		if len(chunk) == prefixSize {
			c.prefixes = append(c.prefixes, binary.BigEndian.Uint64(chunk))
		}
	}
	return c
}

// prefixSize is the number of bytes by which the cache knows an object.
const prefixSize = 8

func prefixOf(id string) uint64 {
	prefix, _ := strconv.ParseUint(id[:min(len(id), 2*prefixSize)], 16, 64) // git prints IDs in hexadecimal
	return prefix
}

func (c *scanCache) isClean(id string) bool {
	_, found := slices.BinarySearch(c.prefixes, prefixOf(id))
	return found
}

// record stores the outcome of a scan of a repository that has the given objects.
func (c *scanCache) record(ids []string, found finding) {
	c.Found = found
	if found == (finding{}) {
		c.Clean = nil
		for _, id := range slices.Sorted(slices.Values(ids)) {
			c.Clean = binary.BigEndian.AppendUint64(c.Clean, prefixOf(id))
		}
	}
	if c.path != "" && os.MkdirAll(filepath.Dir(c.path), 0o700) == nil {
		_ = disk.ReplaceFile(c.path, protocol.Encode(c), false)
	}
}
