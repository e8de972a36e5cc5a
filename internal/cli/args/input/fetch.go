package input

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// ObjectMode is the mode of a downloaded file.
const ObjectMode = 0o644

// Fetcher streams the objects of URLs into the node's store, so that a job names only their content. It
// fetches each URL once, and the node keeps the content until Close. It is not safe for concurrent use.
type Fetcher struct {
	// Decompress makes jobs decompress the inputs that have a Content-Encoding. It must be set before the first use.
	Decompress bool

	ctx    context.Context // bounds the life of the content
	cancel context.CancelFunc
	node   *localapi.Client
	remote *remote.Client
	stderr *os.File

	index   remote.Index
	fetched map[string]Fetched // by URL
	copies  []string           // temporary directories
}

// Fetched is the content of a URL.
type Fetched struct {
	Root  protocol.CID   // a directory that holds the files
	Dir   string         // see remote.Selection
	Files []api.FileInfo // with their paths below Root
}

// NewFetcher returns a Fetcher that shows its progress on stderr. The caller must close it.
func NewFetcher(ctx context.Context, node *localapi.Client, r *remote.Client, stderr *os.File) *Fetcher {
	ctx, cancel := context.WithCancel(ctx)
	return &Fetcher{ctx: ctx, cancel: cancel, node: node, remote: r, stderr: stderr, fetched: map[string]Fetched{}}
}

// Close releases the content, and removes the local copies.
func (f *Fetcher) Close() {
	f.cancel()
	for _, dir := range f.copies {
		_ = os.RemoveAll(dir)
	}
}

// Fetch returns the content of a URL. It downloads only the objects whose versions the mesh lacks.
func (f *Fetcher) Fetch(url string) (Fetched, error) {
	if done, ok := f.fetched[url]; ok {
		return done, nil
	}
	selected, err := f.remote.Select(f.ctx, url)
	if err != nil {
		return Fetched{}, err
	}
	objects, known := selected.Objects, map[string]protocol.CID{}
	for i, o := range objects {
		hasSize := o.Size >= 0 // a set cannot link to content without it
		if content := f.index.Lookup(o); hasSize && MeshHas(f.ctx, f.node, content) {
			known[o.Name] = content
			objects[i].Compression = f.index.Compression(o)
		}
	}
	root, err := f.store(objects, known)
	if errors.Is(err, api.ErrNotFound) && len(known) > 0 { // the mesh has dropped one meanwhile
		root, err = f.store(objects, nil)
	}
	if err != nil {
		return Fetched{}, err
	}
	files, err := f.record(root, objects)
	if err != nil {
		return Fetched{}, err
	}
	fetched := Fetched{root, selected.Dir, files}
	if !f.Decompress {
		WarnCompressed(f.stderr, objects...)
	} else if err := f.addSuffixes(&fetched, objects); err != nil {
		return Fetched{}, err
	}
	f.fetched[url] = fetched
	return fetched, nil
}

// MeshHas reports whether a live node has all of some content, which may be the zero CID.
func MeshHas(ctx context.Context, node *localapi.Client, content protocol.CID) bool {
	if !content.Defined() {
		return false
	}
	holders, _ := node.Find(ctx, content) // a failure only costs a download
	return slices.ContainsFunc(holders, func(h api.Holder) bool { return h.Whole })
}

// SaveIndex saves an index. A failure only costs downloads, so it is a warning.
func SaveIndex(index *remote.Index, stderr io.Writer) {
	if err := index.Save(); err != nil {
		fmt.Fprintf(stderr, "meshnode: warning: cannot remember the downloads, so the next command repeats them: %v\n", err)
	}
}

// store stores objects as a file set, and updates their versions to those that it has read. Known has the
// content of some, by name.
func (f *Fetcher) store(objects []remote.Object, known map[string]protocol.CID) (protocol.CID, error) {
	var missing []remote.Object
	for _, o := range objects {
		if !known[o.Name].Defined() {
			missing = append(missing, o)
		}
	}
	show, total := progress.New(f.stderr, "downloading"), remote.TotalSize(missing)
	defer show.Close()
	counter := progress.Writer(io.Discard, func(done, _ int64) { show.Bytes(done, total) })
	return NewFileSet(f.ctx, f.node, nil).Share(func(set *fileset.TarWriter) (err error) {
		for i, o := range objects {
			if content := known[o.Name]; content.Defined() {
				err = set.Link(describe(o), content)
			} else {
				objects[i], err = f.download(o, set, counter)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func describe(o remote.Object) shellcmd.File {
	file := shellcmd.File{Name: o.Name, Size: o.Size}
	if !o.ModTime.IsZero() {
		file.Attrs = shellcmd.NewAttrs(ObjectMode, o.ModTime)
	}
	return file
}

// download adds an object to a set, and returns the version that it has read.
func (f *Fetcher) download(o remote.Object, set *fileset.TarWriter, counter io.Writer) (remote.Object, error) {
	r, err := o.Open(f.ctx)
	if err != nil {
		return o, err
	}
	defer r.Close()
	file, content := describe(r.Object), io.TeeReader(r, counter)
	if file.Size < 0 { // a set needs the size first
		spool, err := os.CreateTemp("", "meshnode-")
		if err != nil {
			return o, err
		}
		defer spool.Close()
		_ = os.Remove(spool.Name()) // it stays readable
		if file.Size, err = io.Copy(spool, content); err != nil {
			return o, err
		}
		content = io.NewSectionReader(spool, 0, file.Size)
	}
	w, err := set.Create(file)
	if err != nil {
		return o, err
	}
	if _, err := io.Copy(w, content); err != nil {
		return o, err
	}
	return r.Object, w.Close()
}

// record returns the files of a stored set, and remembers them as the content of its objects.
func (f *Fetcher) record(root protocol.CID, objects []remote.Object) ([]api.FileInfo, error) {
	entries, err := fileset.List(f.ctx, f.node.Blocks(), root)
	if err != nil {
		return nil, err
	}
	byName := map[string]fileset.Entry{}
	for _, e := range entries {
		byName[e.Name] = e
	}
	files := make([]api.FileInfo, len(objects))
	for i, o := range objects {
		e, stored := byName[o.Name]
		if !stored {
			return nil, fmt.Errorf("%s: the node has not stored it", o.URL)
		}
		f.index.Remember(o, e.Content)
		files[i] = api.FileInfo{Path: o.Name, Kind: api.KindFile, CID: e.Content, Size: e.Size, Mode: ObjectMode, ModTime: o.ModTime}
	}
	SaveIndex(&f.index, f.stderr)
	return files, nil
}

// Inputs replaces the URLs among a job's inputs with the CIDs of directories, in which the files keep their
// names.
func (f *Fetcher) Inputs(lists ...*[]string) error {
	for _, inputs := range lists {
		for i, in := range *inputs {
			if !location.IsRemote(in) {
				continue
			}
			fetched, err := f.Fetch(in)
			if err != nil {
				return err
			}
			(*inputs)[i] = fetched.Root.String()
		}
	}
	return nil
}

// CheckEncoding applies the function of this name to the files of the URLs among inputs.
func (f *Fetcher) CheckEncoding(inputs []string) error {
	for _, in := range inputs {
		if !location.IsRemote(in) {
			continue
		}
		fetched, err := f.Fetch(in)
		if err != nil {
			return err
		}
		for _, file := range fetched.Files {
			if isWide(f.readHead(file, markLength)) {
				return wideError(fmt.Sprintf("%q of %s", file.Path, location.Redact(in)), file.Path)
			}
		}
	}
	return nil
}

// readHead returns the first n bytes of a fetched file, or nil if that fails.
func (f *Fetcher) readHead(file api.FileInfo, n int64) []byte {
	content, err := unixfs.NewFS(f.ctx, f.node.Blocks(), file.CID).Open(".")
	if err != nil {
		return nil // the job reports unreadable files
	}
	defer content.Close()
	head, _ := io.ReadAll(io.NewSectionReader(content.(io.ReaderAt), 0, n))
	return head
}

// TaskFiles returns the files of a URL by the paths under which a task sees them. It is a bundle.Fetch.
func (f *Fetcher) TaskFiles(url string) (map[string]api.FileInfo, error) {
	fetched, err := f.Fetch(url)
	files := map[string]api.FileInfo{}
	for _, file := range fetched.Files {
		files[path.Join(fetched.Dir, file.Path)] = file
	}
	return files, err
}

// Copies returns local copies of a URL's files, for a request that takes only paths. Their names are as in
// TaskFiles.
func (f *Fetcher) Copies(url string) ([]api.Replacement, error) {
	fetched, err := f.Fetch(url)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "meshnode-")
	if err != nil {
		return nil, err
	}
	f.copies = append(f.copies, dir)
	var copies []api.Replacement
	for _, file := range fetched.Files {
		local := filepath.Join(dir, filepath.FromSlash(file.Path))
		if err := f.copyTo(local, file); err != nil {
			return nil, err
		}
		copies = append(copies, api.Replacement{Name: path.Join(fetched.Dir, file.Path), Path: local})
	}
	return copies, nil
}

func (f *Fetcher) copyTo(local string, file api.FileInfo) error {
	if err := os.MkdirAll(filepath.Dir(local), 0o700); err != nil {
		return err
	}
	w, err := os.OpenFile(local, os.O_WRONLY|os.O_CREATE|os.O_EXCL, ObjectMode)
	if err != nil {
		return err
	}
	if file.Size > 0 {
		err = f.node.Cat(f.ctx, file.CID, w)
	}
	return errors.Join(err, w.Close())
}
