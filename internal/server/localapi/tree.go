package localapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path/filepath"
	"time"
	"unicode/utf8"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Tree is a client for the shared tree of the node's region. Its methods mirror node.Tree.
type Tree struct{ c *Client }

// Tree returns a client for the shared tree.
func (c *Client) Tree() *Tree { return &Tree{c} }

// nameRequest is the body of all shared tree requests. Each route uses only some of the fields.
type nameRequest struct {
	Path    string          `json:"path"`
	To      string          `json:"to,omitempty"` // a second tree path, a link target, or a local path
	All     bool            `json:"all,omitempty"`
	Mode    *fs.FileMode    `json:"mode,omitempty"`
	ModTime *time.Time      `json:"mod_time,omitempty"`
	Info    *node.FileInfo  `json:"info,omitempty"`
	Offset  int64           `json:"offset,omitempty"`
	Length  int64           `json:"length,omitempty"`
	Put     node.PutOptions `json:"put,omitzero"`
	Holders bool            `json:"holders,omitempty"` // also look up the holders
	Follow  bool            `json:"follow,omitempty"`  // follow symbolic links
	Job     protocol.CID    `json:"job,omitempty"`
	New     bool            `json:"new,omitempty"` // the destination must not exist
}

// checkUTF8 rejects names that are not valid UTF-8, which JSON encoding would silently alter.
func checkUTF8(names ...string) error {
	for _, name := range names {
		if !utf8.ValidString(name) {
			return fmt.Errorf("%w: the name %q is not text (UTF-8)", node.ErrInput, name)
		}
	}
	return nil
}

func (q *nameRequest) mode() fs.FileMode {
	if q.Mode == nil {
		return 0o755
	}
	return *q.Mode
}

func (s *Server) treeRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/fs/stat", withBody(func(w http.ResponseWriter, r *http.Request, q nameRequest) {
		info, err := s.stat(r.Context(), q)
		one := []node.FileInfo{info}
		if err == nil && q.Holders {
			err = s.tree.FindCopies(r.Context(), one)
		}
		reply(w, r, one[0], err)
	}))
	mux.HandleFunc("POST /v1/fs/list", withBody(func(w http.ResponseWriter, r *http.Request, q nameRequest) {
		all, err := s.tree.List(r.Context(), q.Path)
		if err == nil && q.Holders {
			err = s.tree.FindCopies(r.Context(), all)
		}
		reply(w, r, all, err)
	}))
	handle := func(route string, do func(ctx context.Context, q nameRequest) error) {
		mux.HandleFunc(route, withBody(func(w http.ResponseWriter, r *http.Request, q nameRequest) {
			stream(w, r, func(ctx context.Context, _ func(progress)) (any, error) { return nil, do(ctx, q) })
		}))
	}
	handle("POST /v1/fs/mkdir", func(ctx context.Context, q nameRequest) error { return s.tree.Mkdir(ctx, q.Path, q.mode(), q.All) })
	handle("POST /v1/fs/symlink", func(ctx context.Context, q nameRequest) error { return s.tree.Symlink(ctx, q.To, q.Path) })
	handle("POST /v1/fs/set", func(ctx context.Context, q nameRequest) error {
		return s.tree.SetAttributes(ctx, q.Path, q.Mode, q.ModTime)
	})
	handle("POST /v1/fs/remove", func(ctx context.Context, q nameRequest) error { return s.tree.Remove(ctx, q.Path, q.All) })
	handle("POST /v1/fs/copy", func(ctx context.Context, q nameRequest) error {
		if q.New {
			return s.tree.CopyNew(ctx, q.Path, q.To, false)
		}
		return s.tree.Copy(ctx, q.Path, q.To)
	})
	handle("POST /v1/fs/rename", func(ctx context.Context, q nameRequest) error {
		if q.New {
			return s.tree.CopyNew(ctx, q.Path, q.To, true)
		}
		return s.tree.Rename(ctx, q.Path, q.To)
	})
	handle("POST /v1/fs/link", func(ctx context.Context, q nameRequest) error {
		if q.Info == nil {
			return fmt.Errorf("%w: the info field is required", node.ErrInput)
		}
		return s.tree.Link(ctx, *q.Info)
	})
	mux.HandleFunc("POST /v1/fs/result", withBody(func(w http.ResponseWriter, r *http.Request, q nameRequest) {
		stream(w, r, func(ctx context.Context, _ func(progress)) (any, error) {
			provisional, err := s.tree.NameResult(ctx, q.Job, q.Path, q.All)
			return partsReply{provisional}, err
		})
	}))
	handle("POST /v1/fs/copied", func(ctx context.Context, q nameRequest) error {
		if q.Info == nil {
			return fmt.Errorf("%w: the info field is required", node.ErrInput)
		}
		return s.tree.Copied(ctx, q.Info.CID)
	})
	mux.HandleFunc("POST /v1/fs/read", withBody(s.readName))
	mux.HandleFunc("POST /v1/fs/write", s.writeName)
	mux.HandleFunc("POST /v1/fs/put", withBody(s.putName))
	mux.HandleFunc("POST /v1/fs/get", withBody(s.getName))
}

func (s *Server) stat(ctx context.Context, q nameRequest) (node.FileInfo, error) {
	if q.Follow {
		return node.ResolveTree(ctx, s.tree, q.Path)
	}
	return s.tree.Stat(ctx, q.Path)
}

func (s *Server) readName(w http.ResponseWriter, r *http.Request, q nameRequest) {
	if q.Info == nil {
		fail(w, r, fmt.Errorf("%w: the info field is required", node.ErrInput))
		return
	}
	raw(w, r, func(ctx context.Context, out io.Writer) (bool, error) {
		return false, s.tree.Read(ctx, *q.Info, q.Offset, q.Length, out)
	})
}

// writeName writes the request body to a file. The file's metadata is in the query string.
func (s *Server) writeName(w http.ResponseWriter, r *http.Request) {
	var info node.FileInfo
	if err := decodeRequest(r, []byte(r.URL.Query().Get("info")), &info); err != nil {
		fail(w, r, err)
		return
	}
	if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
		fail(w, r, fmt.Errorf("enabling full duplex: %w", err))
		return
	}
	write := s.tree.Write
	if r.URL.Query().Has("here") {
		write = s.tree.WriteHere
	}
	stream(w, r, func(ctx context.Context, _ func(progress)) (any, error) { return write(ctx, info, r.Body) })
	discardBody(r)
}

func (s *Server) putName(w http.ResponseWriter, r *http.Request, q nameRequest) {
	if err := absolute(q.To); err != nil {
		fail(w, r, err)
		return
	}
	stream(w, r, func(ctx context.Context, report func(progress)) (any, error) {
		return s.tree.Put(ctx, q.To, q.Path, q.Put, encodeProgress(report))
	})
}

func (s *Server) getName(w http.ResponseWriter, r *http.Request, q nameRequest) {
	if err := absolute(q.To); err != nil {
		fail(w, r, err)
		return
	}
	stream(w, r, func(ctx context.Context, report func(progress)) (any, error) {
		return s.tree.Get(ctx, q.Path, q.To, q.All, encodeProgress(report))
	})
}

// Stat describes the entry at path. It returns fs.ErrNotExist for a missing path.
func (t *Tree) Stat(ctx context.Context, path string) (node.FileInfo, error) {
	var info node.FileInfo
	err := t.c.call(ctx, http.MethodPost, "/v1/fs/stat", nameRequest{Path: path}, &info)
	return info, err
}

// List returns the entries of a folder, sorted by name.
func (t *Tree) List(ctx context.Context, path string) ([]node.FileInfo, error) {
	var all []node.FileInfo
	err := t.c.call(ctx, http.MethodPost, "/v1/fs/list", nameRequest{Path: path}, &all)
	return all, err
}

// StatHolders is like Stat, but also looks up the nodes that hold the file.
func (t *Tree) StatHolders(ctx context.Context, path string) (node.FileInfo, error) {
	var info node.FileInfo
	err := t.c.call(ctx, http.MethodPost, "/v1/fs/stat", nameRequest{Path: path, Holders: true}, &info)
	return info, err
}

// ListHolders is like List, but also looks up the nodes that hold each file.
func (t *Tree) ListHolders(ctx context.Context, path string) ([]node.FileInfo, error) {
	var all []node.FileInfo
	err := t.c.call(ctx, http.MethodPost, "/v1/fs/list", nameRequest{Path: path, Holders: true}, &all)
	return all, err
}

func (t *Tree) do(ctx context.Context, what string, q nameRequest) error {
	return t.c.stream(ctx, http.MethodPost, "/v1/fs/"+what, q, decodeProgress(nil), nil)
}

// Mkdir creates a folder.
func (t *Tree) Mkdir(ctx context.Context, path string, mode fs.FileMode, parents bool) error {
	return t.do(ctx, "mkdir", nameRequest{Path: path, Mode: &mode, All: parents})
}

// Symlink creates a symbolic link.
func (t *Tree) Symlink(ctx context.Context, target, path string) error {
	return t.do(ctx, "symlink", nameRequest{Path: path, To: target})
}

// SetAttributes changes the mode and modification time of a file or folder.
func (t *Tree) SetAttributes(ctx context.Context, path string, mode *fs.FileMode, modTime *time.Time) error {
	return t.do(ctx, "set", nameRequest{Path: path, Mode: mode, ModTime: modTime})
}

// Remove removes a file, link or folder.
func (t *Tree) Remove(ctx context.Context, path string, all bool) error {
	return t.do(ctx, "remove", nameRequest{Path: path, All: all})
}

// Copy copies a file, link or folder.
func (t *Tree) Copy(ctx context.Context, from, to string) error {
	return t.do(ctx, "copy", nameRequest{Path: from, To: to})
}

// Rename moves a file, link or folder.
func (t *Tree) Rename(ctx context.Context, from, to string) error {
	return t.do(ctx, "rename", nameRequest{Path: from, To: to})
}

// CopyNew copies or moves a file, link or folder to a path that must not exist.
func (t *Tree) CopyNew(ctx context.Context, from, to string, move bool) error {
	what := "copy"
	if move {
		what = "rename"
	}
	return t.do(ctx, what, nameRequest{Path: from, To: to, New: true})
}

// Link creates a file from content that is already stored in the mesh.
func (t *Tree) Link(ctx context.Context, info node.FileInfo) error {
	return t.do(ctx, "link", nameRequest{Info: &info})
}

// NameResult stores the result of a job at path.
func (t *Tree) NameResult(ctx context.Context, job protocol.CID, path string, parts bool) (provisional bool, err error) {
	var reply partsReply
	err = t.c.stream(ctx, http.MethodPost, "/v1/fs/result", nameRequest{Job: job, Path: path, All: parts}, decodeProgress(nil), &reply)
	return reply.Provisional, err
}

// Read writes a range of a file's content to w.
func (t *Tree) Read(ctx context.Context, info node.FileInfo, offset, length int64, w io.Writer) error {
	_, err := t.c.rawRequest(ctx, http.MethodPost, "/v1/fs/read", nameRequest{Info: &info, Offset: offset, Length: length}, w)
	return err
}

// Write creates a file with the content read from r.
func (t *Tree) Write(ctx context.Context, info node.FileInfo, r io.Reader) (node.FileInfo, error) {
	return t.write(ctx, info, r, "")
}

// WriteHere is like Write, but does not wait for replication. Use Copied to wait for it.
func (t *Tree) WriteHere(ctx context.Context, info node.FileInfo, r io.Reader) (node.FileInfo, error) {
	return t.write(ctx, info, r, "&here=true")
}

// Copied waits until a file written by WriteHere has been replicated.
func (t *Tree) Copied(ctx context.Context, root protocol.CID) error {
	return t.do(ctx, "copied", nameRequest{Info: &node.FileInfo{CID: root}})
}

func (t *Tree) write(ctx context.Context, info node.FileInfo, r io.Reader, how string) (node.FileInfo, error) {
	if err := checkUTF8(info.Path, info.Target); err != nil {
		return info, err
	}
	text, err := json.Marshal(info)
	if err != nil {
		return info, fmt.Errorf("encoding a request: %w", err)
	}
	if err := t.c.checkFields(ctx, "/v1/fs/write", text); err != nil {
		return info, err
	}
	up := &upload{r: r}
	var out node.FileInfo
	err = t.c.stream(ctx, http.MethodPost, "/v1/fs/write?info="+url.QueryEscape(string(text))+how, up, decodeProgress(nil), &out)
	if failed := up.failure(); err != nil && failed != nil {
		err = fmt.Errorf("reading the content to write: %w", failed)
	}
	return out, err
}

// Put makes the node copy a local file or folder into the tree.
func (t *Tree) Put(ctx context.Context, local, path string, o node.PutOptions, report node.Progress) (node.Transferred, error) {
	var done node.Transferred
	abs, err := filepath.Abs(local)
	if err != nil {
		return done, fmt.Errorf("finding %s: %w", local, err)
	}
	err = t.c.stream(ctx, http.MethodPost, "/v1/fs/put", nameRequest{Path: path, To: abs, Put: o}, decodeProgress(report), &done)
	return done, err
}

// Get makes the node copy a file or folder from the tree to a local path.
func (t *Tree) Get(ctx context.Context, path, local string, force bool, report node.Progress) (node.Transferred, error) {
	var done node.Transferred
	abs, err := filepath.Abs(local)
	if err != nil {
		return done, fmt.Errorf("finding %s: %w", local, err)
	}
	err = t.c.stream(ctx, http.MethodPost, "/v1/fs/get", nameRequest{Path: path, To: abs, All: force}, decodeProgress(report), &done)
	return done, err
}

// Walk calls each for path and everything below it, in name order, visiting a folder before its
// entries.
func (t *Tree) Walk(ctx context.Context, path string, each func(node.FileInfo) error) error {
	return node.WalkTree(ctx, t, path, each)
}
