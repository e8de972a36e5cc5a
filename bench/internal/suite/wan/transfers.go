package wan

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// The sizes of a set's files are lognormal. As in a Python environment, most files are small, and a few
// libraries hold much of the data.
const (
	medianFile   = 4 << 10
	fileSigma    = 2.5
	filesPerDir  = 16
	dirsPerGroup = 16
)

// pair is the mesh of a trial. The content starts at near.
type pair struct {
	near, far *node.Node
	dir       string
	size      int64
}

// writeFunc writes some content, which is the same on each call.
type writeFunc func(io.Writer) error

func noise() *rand.ChaCha8 { return rand.NewChaCha8([32]byte{}) }

func (p pair) writeFile(w io.Writer) error {
	_, err := io.CopyN(w, noise(), p.size)
	return err
}

// writeSet writes a tar file whose files have p.size bytes together.
func (p pair) writeSet(w io.Writer) error {
	archive := tar.NewWriter(w)
	content := noise()
	sizes := rand.New(rand.NewPCG(1, 1))
	for i, left := 0, p.size; left > 0; i++ {
		size := min(left, int64(medianFile*math.Exp(fileSigma*sizes.NormFloat64())))
		name := fmt.Sprintf("lib/%03d/%04d/%06d", i/filesPerDir/dirsPerGroup, i/filesPerDir, i)
		if err := archive.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o644}); err != nil {
			return err
		}
		if _, err := io.CopyN(archive, content, size); err != nil {
			return err
		}
		left -= size
	}
	return archive.Close()
}

// compare fails unless both functions write the same bytes. It returns the time that got took.
func compare(want, got writeFunc) (time.Duration, error) {
	wantSum, gotSum := crc32.NewIEEE(), crc32.NewIEEE()
	if err := want(wantSum); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := got(gotSum); err != nil {
		return 0, err
	}
	if gotSum.Sum32() != wantSum.Sum32() {
		return 0, errors.New("the content that arrived differs from the original")
	}
	return time.Since(began), nil
}

// add stores the file through near.
func (p pair) add(ctx context.Context, options node.PinOptions) (protocol.CID, error) {
	f, err := os.Create(filepath.Join(p.dir, "input"))
	if err != nil {
		return "", err
	}
	if err := errors.Join(p.writeFile(f), f.Close()); err != nil {
		return "", err
	}
	added, err := p.near.AddWith(ctx, f.Name(), options, nil)
	return added.CID, err
}

// read checks the file through a node.
func (p pair) read(ctx context.Context, n *node.Node, root protocol.CID) (time.Duration, error) {
	return compare(p.writeFile, func(w io.Writer) error { return n.Cat(ctx, root, w) })
}

func (p pair) putWhole(ctx context.Context) (time.Duration, error) {
	return p.put(ctx, node.PinOptions{Copies: 2})
}

func (p pair) putSpread(ctx context.Context) (time.Duration, error) {
	return p.put(ctx, node.PinOptions{Copies: 2, Spread: true})
}

func (p pair) put(ctx context.Context, options node.PinOptions) (time.Duration, error) {
	began := time.Now()
	root, err := p.add(ctx, options)
	if err != nil {
		return 0, err
	}
	_, err = p.read(ctx, p.far, root) // takes no time, unless far lacks some blocks
	return time.Since(began), err
}

func (p pair) get(ctx context.Context) (time.Duration, error) {
	root, err := p.add(ctx, node.PinOptions{Copies: 1})
	if err != nil {
		return 0, err
	}
	holders, err := p.near.Find(ctx, root)
	if err != nil {
		return 0, err
	}
	if len(holders) == 1 {
		return p.read(ctx, p.far, root)
	}

	// The copy belongs on far, so near only caches the file.
	if _, err := p.near.Collect(ctx, node.CollectOptions{All: true}); err != nil {
		return 0, err
	}
	return p.read(ctx, p.near, root)
}

func (p pair) fetchSet(ctx context.Context) (time.Duration, error) {
	r, w := io.Pipe()
	defer r.Close()
	go func() { w.CloseWithError(p.writeSet(w)) }()
	root, release, err := p.near.StoreFileSet(ctx, r)
	if err != nil {
		return 0, err
	}
	defer release()

	export := func(n *node.Node) writeFunc {
		return func(w io.Writer) error { return n.ExportFileSet(ctx, root, w) }
	}
	return compare(export(p.near), export(p.far))
}
