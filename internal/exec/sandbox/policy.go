package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxPaths limits the paths that the owner adds, because each costs time for every command.
const maxPaths = 256

// Var is set in the environment of a confined command.
const Var = "MESHNODE_SANDBOX"

// ErrUnsupported means that this system cannot confine commands.
var ErrUnsupported = errors.New("this system cannot sandbox commands")

// ErrPath means that a path cannot be opened to confined commands.
var ErrPath = errors.New("invalid sandbox path")

// Config lists what a node's owner opens to confined commands, in addition to the system's
// directories and the programs in PATH.
type Config struct {
	Read, Write []string // existing files or directories
	// NodeDir stays closed even if it is below a readable path. It must exist.
	NodeDir string
}

// Policy lists what a command may use besides its own directories. Paths are absolute and contain
// no symbolic links. A path that is missing or has become a link grants nothing.
type Policy struct {
	ABI     int      `cbor:"1,keyasint"` // the version of Landlock to use
	Read    []string `cbor:"2,keyasint"`
	Write   []string `cbor:"3,keyasint"`
	Sockets []string `cbor:"4,keyasint"` // Unix sockets that it may connect to
	GPUs    []string `cbor:"5,keyasint"` // device files
	Network bool     `cbor:"6,keyasint"`
}

// NewPolicy returns the policy that all commands of a node share. It fails with ErrUnsupported and
// ErrPath.
func NewPolicy(cfg Config) (*Policy, error) {
	abi, err := Probe()
	if err != nil {
		return nil, err
	}
	if n := len(cfg.Read) + len(cfg.Write); n > maxPaths {
		return nil, fmt.Errorf("%w: there are %d paths, and the limit is %d", ErrPath, n, maxPaths)
	}
	nodeDir, err := Resolve(cfg.NodeDir)
	if err != nil {
		return nil, fmt.Errorf("finding the node's directory: %w", err)
	}
	p := &Policy{ABI: abi, Read: defaultPaths(nodeDir, ownHome(), os.Getenv("PATH"))}
	for _, path := range cfg.Read {
		if path, err = resolveOutside(path, nodeDir); err != nil {
			return nil, err
		}
		p.Read = append(p.Read, without(path, []string{nodeDir})...)
	}
	for _, path := range cfg.Write {
		if path, err = resolveOutside(path, nodeDir); err != nil {
			return nil, err
		}
		if within(nodeDir, path) {
			return nil, fmt.Errorf("%w: %s contains the node's directory, so it must not be writable", ErrPath, path)
		}
		p.Write = append(p.Write, path)
	}
	return p, nil
}

// Clone returns a copy of p that can be extended.
func (p *Policy) Clone() *Policy {
	c := *p
	c.Read, c.Write, c.Sockets, c.GPUs = slices.Clip(c.Read), slices.Clip(c.Write), slices.Clip(c.Sockets), slices.Clip(c.GPUs)
	return &c
}

// resolveOutside resolves a path from the owner, which must not be in the node's directory.
func resolveOutside(path, nodeDir string) (string, error) {
	if path == "" {
		return "", fmt.Errorf("%w: a path must not be empty", ErrPath)
	}
	resolved, err := Resolve(path)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrPath, err)
	}
	if within(resolved, nodeDir) {
		return "", fmt.Errorf("%w: %s is in the node's directory", ErrPath, path)
	}
	return resolved, nil
}

// Resolve returns an absolute path without symbolic links, as a Policy needs.
func Resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// within reports whether path is dir or is below it. Both must be clean.
func within(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	return ok && (rest == "" || rest[0] == '/' || dir == "/")
}

func withinAny(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(path, dir) })
}

// PrivateDir returns the directory that holds the home directory, temporary files and shared memory
// of the command that runs in folder. Open creates it, and its caller removes it.
func PrivateDir(folder string) string { return folder + ".d" }

// HomeDir returns the home directory of a confined command that runs in folder.
func HomeDir(folder string) string { return filepath.Join(PrivateDir(folder), "home") }
