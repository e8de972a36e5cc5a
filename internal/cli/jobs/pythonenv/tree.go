package pythonenv

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/data/localset"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/internal/sys/filetree"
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
	files := &localset.Sender{Reader: localset.Reader{NoLogs: true}}
	if !selection.Temporary {
		files.Index = filetree.OpenIndex("environment " + selection.Root)
		defer files.Index.Save()
	}
	files.Reading = func(size int64) {
		if size >= announced {
			fmt.Fprintf(s.stderr, "meshnode: storing %s (%s) in the mesh; later runs store only changes\n",
				selection.Root, quantity.FormatBytes(listing.Size))
			files.Reading = nil
		}
	}
	for _, part := range listing.Parts {
		set, err := s.storeSet(ctx, files, part.Files())
		if err != nil {
			return nil, err
		}
		tree.Sets = append(tree.Sets, set.String())
	}
	tree.Digest = fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(tree.Sets, " "))))
	s.content = append(s.content, tree.Sets...)
	return tree, nil
}

// storeSet stores and pins a set. An unchanged one that the mesh still has needs no upload.
func (s *sender) storeSet(ctx context.Context, files *localset.Sender, entries []localset.File) (protocol.CID, error) {
	readsFiles := slices.ContainsFunc(entries, func(f localset.File) bool { return f.Path != "" })
	if set, known := files.Predict(ctx, entries); known && readsFiles && s.keep(ctx, set) == nil {
		return set, nil
	}

	held, release := context.WithCancel(ctx)
	defer release()
	files.Node = input.NewFileSet(held, s.node, progress.Uploads(s.stderr, "storing the environment"))
	set, err := files.Send(entries)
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
