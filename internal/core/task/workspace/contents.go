package workspace

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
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
	suffix   string                  // of its drafts
	held     map[contentKey]*content // guarded by Contents.mu
}

// Claim returns an empty claim, which shares files with the other claims of its owner.
func (c *Contents) Claim(owner string) (*Claim, error) {
	dir, err := filepath.Abs(c.dir)
	if err != nil {
		return nil, err
	}
	claim := &Claim{contents: c, dir: dir, owner: owner, suffix: "." + rand.Text(), held: map[contentKey]*content{}}
	return claim, os.MkdirAll(dir, 0o700)
}

func (c *Claim) key(id string) contentKey {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q", c.owner, id))
}

func (c *Claim) path(key contentKey) string { return filepath.Join(c.dir, fmt.Sprintf("%x", key[:])) }

// Add claims a content, and returns its path. If it is neither stored nor already part of this claim, the caller
// must create it at Draft, and then call Store.
func (c *Claim) Add(id string) (path string, mustWrite bool) {
	key := c.key(id)
	c.contents.mu.Lock()
	defer c.contents.mu.Unlock()
	if c.held[key] != nil {
		return c.path(key), false
	}
	file := c.contents.files[key]
	if file == nil {
		file = &content{key: key}
		c.contents.files[key] = file
	}
	file.users++
	c.held[key] = file
	return c.path(key), !file.stored
}

// Draft returns a path of this claim's own, because two claims may write one content at the same time.
func (c *Claim) Draft(id string) string { return c.path(c.key(id)) + c.suffix }

// Store makes a complete draft the content.
func (c *Claim) Store(id string) error {
	key := c.key(id)
	c.contents.mu.Lock()
	defer c.contents.mu.Unlock()
	if c.held[key].stored {
		return os.Remove(c.Draft(id))
	}
	if err := os.Rename(c.Draft(id), c.path(key)); err != nil {
		return &fs.PathError{Op: "store", Path: c.path(key), Err: err}
	}
	c.held[key].stored = true
	return nil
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
	clear(c.held)
}
