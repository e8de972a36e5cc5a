package pythonenv

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/internal/sys/disk"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// keepFor covers the time until a job retains a set.
	keepFor = time.Hour
	// announced is the size from which sending takes long enough to say so.
	announced = 16 << 20
	// maxNamed limits the files that a warning names.
	maxNamed = 10
)

var errNoSets = errors.New("a worker's release is too old for it; update that node")

// storeTree stores the selected files, and names those that cannot travel.
func (s *sender) storeTree(ctx context.Context, selection envtree.Selection) (*envtree.Tree, error) {
	now := time.Now()
	listing, err := envtree.Scan(selection)
	if err != nil {
		return nil, err
	}
	if omitted := listing.Omitted; len(omitted) > 0 {
		if len(omitted) > maxNamed {
			omitted = append(omitted[:maxNamed:maxNamed], fmt.Sprintf("and %d more", len(omitted)-maxNamed))
		}
		s.warnf("these parts of the environment %s are not sent: %s", selection.Root, render.Printable(strings.Join(omitted, ", ")))
	}
	tree := &envtree.Tree{Name: filepath.Base(selection.Root), Size: listing.Size}
	announce := listing.Size >= announced
	for i, part := range listing.Parts {
		memo := memo{key: fmt.Sprint(selection.Root, i), stamp: part.Stamp(now)}
		if selection.Temporary {
			memo.stamp = ""
		}
		set := memo.load()
		if !set.Defined() || s.keep(ctx, set) != nil {
			if announce {
				fmt.Fprintf(s.stderr, "meshnode: sending the environment %s (%s); later runs send only changes\n",
					selection.Root, quantity.FormatBytes(listing.Size))
				announce = false
			}
			if set, err = s.storeSet(ctx, part); err != nil {
				return nil, err
			}
			memo.save(set)
		}
		tree.Sets = append(tree.Sets, set.String())
	}
	tree.Digest = fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(tree.Sets, " "))))
	s.content = append(s.content, tree.Sets...)
	return tree, nil
}

func (s *sender) storeSet(ctx context.Context, part envtree.Part) (protocol.CID, error) {
	held, release := context.WithCancel(ctx)
	defer release()
	set, err := input.NewFileSet(held, s.node, func(int64, int64) {}).Share(func(w *fileset.TarWriter) error {
		return part.Write(w.Create)
	})
	if err != nil {
		return "", err
	}
	if !set.Defined() {
		return "", errNoSets
	}
	return set, s.keep(ctx, set)
}

// keep pins a set. It fails unless the mesh has every block.
func (s *sender) keep(ctx context.Context, set protocol.CID) error {
	_, err := route.Pin.Call(ctx, s.node, route.Pinning{CID: set, Keep: keepFor}, nil)
	return err
}

// memo remembers the set that some files formed while they had a stamp. It only saves time.
type memo struct{ key, stamp string }

// path returns "" if nothing can be remembered.
func (m memo) path() string {
	cache, err := os.UserCacheDir()
	if err != nil || m.stamp == "" {
		return ""
	}
	return filepath.Join(cache, "meshnode", "trees", fmt.Sprintf("%x", sha256.Sum256([]byte(m.key))))
}

func (m memo) load() protocol.CID {
	data, _ := os.ReadFile(m.path())
	stamp, text, _ := strings.Cut(string(data), " ")
	set, err := protocol.ParseCID(text)
	if err != nil || stamp != m.stamp {
		return ""
	}
	return set
}

func (m memo) save(set protocol.CID) {
	if path := m.path(); path != "" && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = disk.ReplaceFile(path, []byte(m.stamp+" "+set.String()), false)
	}
}
