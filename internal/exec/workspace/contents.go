package workspace

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// Contents stores the bytes of files for sources, once for each owner. A file stays while a Claim has it, and
// the bytes at its path never change. It is safe for concurrent use.
type Contents struct {
	dir string

	mu    sync.Mutex
	files map[contentKey]*content
}

// contentKey is the digest of an owner and an ID.
type contentKey [sha256.Size]byte

// content is a file of Contents. Its fields are guarded by Contents.mu.
type content struct {
	key    contentKey
	users  int
	stored bool // the file is complete
}

// NewContents returns empty Contents in dir, which it creates when it is first needed.
func NewContents(dir string) *Contents {
	return &Contents{dir: dir, files: map[contentKey]*content{}}
}

// Claim holds the contents of one source. It names each by an ID, which must determine the bytes.
type Claim struct {
	contents *Contents
	dir      string // absolute
	owner    string
	held     []*content
}

// Claim returns an empty claim, which shares files with the other claims of its owner.
func (c *Contents) Claim(owner string) (*Claim, error) {
	dir, err := filepath.Abs(c.dir)
	if err != nil {
		return nil, err
	}
	return &Claim{contents: c, dir: dir, owner: owner}, os.MkdirAll(dir, 0o700)
}

func (c *Claim) key(id string) contentKey {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q", c.owner, id))
}

func (c *Claim) path(key contentKey) string { return filepath.Join(c.dir, fmt.Sprintf("%x", key[:])) }

// Add claims a content, and returns its path. Unless it is stored, the caller must write it with Create.
func (c *Claim) Add(id string) (path string, stored bool) {
	key := c.key(id)
	c.contents.mu.Lock()
	defer c.contents.mu.Unlock()
	file := c.contents.files[key]
	if file == nil {
		file = &content{key: key}
		c.contents.files[key] = file
	}
	file.users++
	c.held = append(c.held, file)
	return c.path(key), file.stored
}

// Create returns a writer for a content that was added, or nil if that has been stored since. As for a
// shellcmd.CreateFunc, closing the writer means that the content is complete.
func (c *Claim) Create(id string) (io.WriteCloser, error) {
	c.contents.mu.Lock()
	file := c.contents.files[c.key(id)]
	stored := file.stored
	c.contents.mu.Unlock()
	if stored {
		return nil, nil
	}
	temp, err := os.CreateTemp(c.dir, "new-*")
	if err != nil {
		return nil, err
	}
	return &contentWriter{Writer: temp, temp: temp, claim: c, file: file}, nil
}

// Release removes the contents that no other claim has. It may be called twice.
func (c *Claim) Release() {
	c.contents.mu.Lock()
	defer c.contents.mu.Unlock()
	for _, file := range c.held {
		file.users--
		if file.users == 0 {
			delete(c.contents.files, file.key)
			_ = os.Remove(c.path(file.key)) // it may never have been stored
		}
	}
	c.held = nil
}

// contentWriter writes under a temporary name, because two claims may write one content at the same time.
type contentWriter struct {
	io.Writer
	temp  *os.File
	claim *Claim
	file  *content
}

// Close stores the content.
func (w *contentWriter) Close() error {
	to := w.claim.path(w.file.key)
	err := w.temp.Close()
	if err == nil {
		err = os.Rename(w.temp.Name(), to)
	}
	if err != nil {
		w.Abort()
		return &fs.PathError{Op: "store", Path: to, Err: err}
	}
	w.claim.contents.mu.Lock()
	defer w.claim.contents.mu.Unlock()
	w.file.stored = true
	return nil
}

// Abort discards an incomplete content.
func (w *contentWriter) Abort() {
	w.temp.Close()
	_ = os.Remove(w.temp.Name()) // the node tries again when it starts
}
