package bundle

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/net/mesh/datadir"
	"github.com/meshnode/meshnode/storage"
)

// maxPieces bounds the ranges of the bundle that hold one command's files. A task reads at most
// 256 ranges, including its head and its standard input.
const maxPieces = 250

// Bundle fills the file set that all commands of a run share: each command's description, its
// standard input, and one copy of each file.
type Bundle struct {
	set      fileset.Adder
	self     fs.FileInfo        // the file that set writes, if any
	identify bool               // see Rules.Identify
	stored   map[string]content // by local path
	dir      string
	base     []Path
	shared   []shellcmd.File // base files that are sent with the program instead
	context  string          // what all commands depend on, for their identities
	skipped  map[string]bool
	warn     func(string)
}

// content is the stored content of a file.
type content struct {
	piece api.Piece
	sum   [32]byte
}

// Packed is a command whose files are in a bundle.
type Packed struct {
	Identity string      // see shellcmd.Identity; empty without Rules.Identify
	Pieces   []api.Piece // the ranges that its task reads; Seal sets the first
	returns  map[string]string
}

// Size returns the number of bytes that the command's task reads.
func (p *Packed) Size() int64 {
	var n int64
	for _, piece := range p.Pieces {
		n += piece[1]
	}
	return n
}

// New returns a bundle that adds to set. The argument env is the commands' environment. The bundle
// calls warn for each entry of a directory that it cannot send.
func New(set fileset.Adder, r *Rules, env []string, warn func(string)) (*Bundle, error) {
	b := &Bundle{set: set, identify: r.Identify, stored: map[string]content{}, dir: r.Dir, skipped: map[string]bool{}, warn: warn}
	if dir, err := filepath.EvalSymlinks(r.Dir); err == nil { // ".." follows the physical path
		b.dir = dir
	}
	if spool, ok := set.(*fileset.Spool); ok {
		var err error
		if b.self, err = spool.Stat(); err != nil {
			return nil, err
		}
	}
	var sums []string
	for _, local := range r.Base {
		sum, err := b.addBase(local)
		if err != nil {
			return nil, fmt.Errorf("--basefile: %w", err)
		}
		if sum != "" {
			sums = append(sums, sum)
		}
	}
	slices.Sort(sums)
	b.context = strings.Join(slices.Concat(sums, slices.Sorted(slices.Values(env))), "\x00")
	return b, nil
}

// addBase adds a file that every command gets. A regular file in the caller's directory is sent
// with the program, which reaches each node only once; addBase then returns its name and digest,
// if identities need them.
func (b *Bundle) addBase(local string) (string, error) {
	remote, err := remotePath(local, true)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(local)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() || strings.Contains(local, "/") || !utf8.ValidString(local) {
		b.base = append(b.base, Path{local, remote})
		return "", nil
	}
	f, err := open(local)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b.shared = append(b.shared, shellcmd.Describe(local, info))
	if !b.identify {
		return "", nil
	}
	h := sha256.New()
	_, err = io.Copy(h, f)
	return fmt.Sprintf("%q %x", local, h.Sum(nil)), err
}

// ProgramFiles returns the files that the caller must send with the job's program.
func (b *Bundle) ProgramFiles() []string {
	var names []string
	for _, f := range b.shared {
		names = append(names, f.Name)
	}
	return names
}

// open opens a file that is to be sent. It refuses a node's key, which every member could then
// read. The node checks the files that it imports, but it gets the members of a set without names.
func open(local string) (*os.File, error) {
	if datadir.IsKey(local) {
		return nil, fmt.Errorf("%s is a key, and anyone who reads it can impersonate its node: "+
			"send only the files and directories that the command needs", local)
	}
	return os.Open(local)
}

// add adds a member to the set.
func (b *Bundle) add(r io.Reader) (c content, err error) {
	if !b.identify {
		c.piece, err = b.set.Add(r)
		return c, err
	}
	h := sha256.New()
	c.piece, err = b.set.Add(io.TeeReader(r, h))
	h.Sum(c.sum[:0])
	return c, err
}

// Pack stores a command's files and standard input, and describes them in e.
func (b *Bundle) Pack(e *shellcmd.Command, l *Layout, stdin []byte) (*Packed, error) {
	list, err := b.list(e, l)
	if err != nil {
		return nil, err
	}
	pieces, sums, err := b.store(e, list)
	if err == nil && len(pieces) > maxPieces {
		// Earlier commands stored these files in scattered places. A second copy is contiguous.
		for _, f := range list.entries {
			delete(b.stored, f.local)
		}
		pieces, sums, err = b.store(e, list)
	}
	if err != nil {
		return nil, err
	}
	p := &Packed{Pieces: append([]api.Piece{{}}, pieces...)}
	if err := p.addReturns(e, l, list); err != nil {
		return nil, err
	}
	e.Input, e.Shared = int64(len(stdin)), b.shared
	if b.identify {
		p.Identity = shellcmd.Identity(e, sums, sha256.Sum256(stdin), b.context)
	}
	// These come after the identity, because the first run may create them on the caller's machine.
	e.Files = append(e.Files, outputDirs(e, l, list)...)
	if len(stdin) > 0 {
		piece, err := b.set.Add(bytes.NewReader(stdin))
		if err != nil {
			return nil, err
		}
		p.Pieces = append(p.Pieces, piece)
	}
	return p, e.Check()
}

// list returns the files that a command gets from the bundle, and sets its working directory.
func (b *Bundle) list(e *shellcmd.Command, l *Layout) (*listing, error) {
	inputs := slices.Concat(b.base, l.Args, l.Extra)
	list := &listing{dir: workDir(b.dir, slices.Concat(inputs, l.Returns)), entries: map[string]entry{}, skipped: b.skip, bundle: b.self}
	if list.dir != "" {
		if e.Dir != "" {
			return nil, fmt.Errorf("with --workdir, the files of --return must be below %s", e.Dir)
		}
		e.Dir = list.dir
	}
	// The shared files take part so that a clash with one of them is detected.
	for _, name := range b.ProgramFiles() {
		inputs = append(inputs, Path{name, name})
	}
	for _, p := range inputs {
		if err := list.add(p); err != nil {
			return nil, err
		}
	}
	for _, f := range b.shared {
		delete(list.entries, list.name(f.Name))
	}
	for _, p := range l.Returns {
		list.addDetours(p.Remote)
	}
	return list, nil
}

func (b *Bundle) skip(local string, mode fs.FileMode) {
	if !b.skipped[local] {
		b.skipped[local] = true
		b.warn(fmt.Sprintf("%q is %s and is not sent", local, storage.KindOf(mode)))
	}
}

// store writes the listed files that the bundle does not hold yet, and sets e.Files.
func (b *Bundle) store(e *shellcmd.Command, list *listing) (pieces []api.Piece, sums [][32]byte, err error) {
	e.Files = nil
	for _, name := range list.names() {
		entry := list.entries[name]
		f, c := shellcmd.File{Name: name, Folder: true}, content{}
		if entry.info != nil {
			f = shellcmd.Describe(name, entry.info)
		}
		if !f.Folder {
			if c, err = b.content(entry.local); err != nil {
				return nil, nil, err
			}
		}
		f.Size = c.piece[1]
		e.Files, sums = append(e.Files, f), append(sums, c.sum)
		switch last := len(pieces) - 1; {
		case f.Size == 0:
		case last >= 0 && pieces[last][0]+pieces[last][1] == c.piece[0]:
			pieces[last][1] += f.Size
		default:
			pieces = append(pieces, c.piece)
		}
	}
	return pieces, sums, nil
}

func (b *Bundle) content(local string) (content, error) {
	c, known := b.stored[local]
	if known {
		return c, nil
	}
	f, err := open(local)
	if err != nil {
		return c, err
	}
	defer f.Close()
	if c, err = b.add(f); err != nil {
		return c, fmt.Errorf("copying %q: %w", local, err)
	}
	b.stored[local] = c
	return c, nil
}

// Seal stores the description of a packed command that is about to be submitted.
func (b *Bundle) Seal(e *shellcmd.Command, p *Packed) (err error) {
	p.Pieces[0], err = b.set.Add(bytes.NewReader(shellcmd.Append(nil, e)))
	return err
}
