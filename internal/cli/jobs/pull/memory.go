package pull

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/cli/oci"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// cachedFunction is the name under which the mesh's result cache maps digests to files.
	cachedFunction = "meshnode.image-layer"
	// maxRecord bounds an encoded stored.
	maxRecord = 1 << 10
	// keepLocal is the age at which the files of the user's cache are removed.
	keepLocal = 30 * 24 * time.Hour
)

// stored is a blob in the mesh.
type stored struct {
	CID  protocol.CID `json:"cid"`
	Size int64        `json:"size"`
}

// memory maps the digests of blobs to their files in the mesh. It only saves transfers, so its failures are
// ignored. Workers verify what it claims, and a new pull replaces a wrong record.
//
// A record is in the mesh's result cache, for all members, and in a local file, because only members with the
// role work may write to that cache.
type memory struct {
	client *localapi.Client
	dir    string // "" if the user has no cache
}

func cacheDir() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(cache, "meshnode", "images")
}

func keyOf(b oci.Blob) string { return strings.TrimPrefix(b.Digest, "sha256:") }

// path returns "" if there is no local file.
func (m memory) path(b oci.Blob) string {
	if m.dir == "" {
		return ""
	}
	return filepath.Join(m.dir, keyOf(b)+".layer")
}

// recall returns a blob's file, if a live node has all of it.
func (m memory) recall(ctx context.Context, b oci.Blob) (stored, bool) {
	local, _ := disk.ReadHead(m.path(b), maxRecord)
	if layer, ok := m.confirm(ctx, b, local); ok { // this user has measured its size
		return layer, true
	}
	var shared bytes.Buffer
	if route.GetCached.Call(ctx, m.client, route.CacheKey{Function: cachedFunction, Key: keyOf(b)}, &shared) != nil {
		return stored{}, false
	}
	layer, ok := m.confirm(ctx, b, shared.Bytes())
	if !ok {
		return stored{}, false
	}
	size, err := m.client.Size(ctx, layer.CID)
	return layer, err == nil && size == layer.Size
}

// confirm reports whether a record fits a blob, and a live node has all of its file.
func (m memory) confirm(ctx context.Context, b oci.Blob, record []byte) (layer stored, ok bool) {
	if json.Unmarshal(record, &layer) != nil || layer.CID.Check() != nil {
		return stored{}, false
	}
	if hasOtherSize := b.Size > 0 && layer.Size != b.Size; hasOtherSize || layer.Size < 0 {
		return stored{}, false
	}
	holders, _ := route.Find.Call(ctx, m.client, route.Pinning{CID: layer.CID})
	return layer, slices.ContainsFunc(holders, func(h api.Holder) bool { return h.Whole })
}

// remember records a verified blob. Commands that do so at once write the same record.
func (m memory) remember(ctx context.Context, b oci.Blob, layer stored) {
	record, _ := json.Marshal(layer)           // it has only a string and a number
	_ = os.WriteFile(m.path(b), record, 0o600) // in place, because the file is the lock
	upload := route.Upload{Body: bytes.NewReader(record), Size: int64(len(record))}
	_ = route.PutCached.Call(ctx, m.client, route.CachedResult{Upload: upload, Function: cachedFunction, Key: keyOf(b)})
}

// prune removes the old files of the user's cache, including those of package oci.
func (m memory) prune() {
	entries, _ := os.ReadDir(m.dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > keepLocal {
			_ = os.Remove(filepath.Join(m.dir, e.Name()))
		}
	}
}
