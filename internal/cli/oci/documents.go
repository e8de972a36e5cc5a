package oci

import (
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// documentCache is a local directory of manifests and configurations, by digest. It only saves requests, so
// its failures are ignored. The empty name keeps nothing.
type documentCache string

// get returns nil unless the cache has the document intact.
func (dir documentCache) get(digest v1.Hash) []byte {
	if dir == "" {
		return nil
	}
	data, err := disk.ReadHead(filepath.Join(string(dir), digest.Hex), maxDocument)
	if err != nil || digestOf(data) != digest {
		return nil
	}
	return data
}

func (dir documentCache) put(data []byte) {
	if dir != "" && os.MkdirAll(string(dir), 0o700) == nil {
		_ = disk.ReplaceFile(filepath.Join(string(dir), digestOf(data).Hex), data, false)
	}
}
