package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
	"github.com/meshnode/meshnode/internal/feature/sandbox/private"
	"github.com/meshnode/meshnode/internal/feature/sandbox/toolchain"
)

// DirName is the sandbox's directory in that of the node.
const DirName = "sandbox"

const (
	// maxPaths limits the paths that the owner adds, because each costs time for every command.
	maxPaths = 256
	// maxHidden limits the private entries below one path, for the same reason, and maxParts the other entries
	// of the directories that lead to them. With more, all of the path is closed.
	maxHidden, maxParts = 1000, 4096
	// A survey is repeated for a command once it is repeatFactor times as old as it took, within these bounds.
	repeatFactor         = 100
	minRepeat, maxRepeat = time.Second, time.Minute
	// DefaultPath is used if the node was started without PATH.
	DefaultPath = "/usr/local/bin:/usr/bin:/bin"
)

// ErrPath means that a path cannot be opened to confined commands.
var ErrPath = errors.New("invalid sandbox path")

// localPaths is the default of Config.Local. The last one is often a link into /run.
var localPaths = []string{"/usr/local", "/opt", "/etc", "/etc/resolv.conf"}

// Config lists what a node's owner opens to confined commands, in addition to the system's
// directories and the programs in PATH.
type Config struct {
	Read, Write []string // existing files or directories
	Network     bool     // commands that ask for the network may use it
	// NodeDir stays closed even if it is below a readable path. It must exist.
	NodeDir string
	Path    string // the search path; default: that of this process
	// Local lists what the machine's owner has set up. Commands can read it, except for the private
	// files that a walk finds. Tests shorten the list, because that walk can take seconds.
	Local []string
}

// Survey keeps the policy that all commands of a node share. It repeats itself, so that programs that are
// installed later can run, and private files that are created later are hidden.
type Survey struct {
	cfg         Config
	layers      Layers
	machine     toolchain.Machine
	read, write []string // the owner's paths, resolved
	links       []string // those that lead to them

	mu     sync.Mutex
	scan   *private.Scan
	policy *Policy
	closed []Closed
	due    time.Time
	watch  toolchain.Watchlist // if it changes, the survey is repeated at once
}

// NewSurvey fails with ErrUnsupported and ErrPath.
func NewSurvey(cfg Config) (*Survey, error) {
	layers, err := Probe()
	if err != nil {
		return nil, err
	}
	if cfg.Network && !layers.guardsNetwork() {
		return nil, fmt.Errorf("%w that have the network, because it has neither a seccomp supervisor nor Landlock version %d; "+
			"omit --sandbox-network", ErrUnsupported, abiScopes)
	}
	if n := len(cfg.Read) + len(cfg.Write); n > maxPaths {
		return nil, fmt.Errorf("%w: there are %d paths, and the limit is %d", ErrPath, n, maxPaths)
	}
	if cfg.NodeDir, err = Resolve(cfg.NodeDir); err != nil {
		return nil, fmt.Errorf("finding the node's directory: %w", err)
	}
	cfg.Path = cmp.Or(cfg.Path, os.Getenv("PATH"), DefaultPath)
	if cfg.Local == nil {
		cfg.Local = localPaths
	}
	s := &Survey{cfg: cfg, layers: layers, machine: toolchain.Machine{Home: ownHome(), Local: cfg.Local}}
	if s.read, err = s.resolveOwned(cfg.Read); err == nil {
		s.write, err = s.resolveOwned(cfg.Write)
	}
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(s.write, func(path string) bool { return pathset.Within(cfg.NodeDir, path) }); i >= 0 {
		return nil, fmt.Errorf("%w: %s contains the node's directory, so it must not be writable", ErrPath, s.write[i])
	}
	if _, err = s.Policy(); err != nil {
		return nil, err
	}
	s.due = time.Now().Add(minRepeat) // later surveys are much quicker than the first
	return s, nil
}

// resolveOwned resolves paths from the owner, which must not be in the node's directory.
func (s *Survey) resolveOwned(paths []string) (all []string, err error) {
	for _, path := range paths {
		if path == "" {
			return nil, fmt.Errorf("%w: a path must not be empty", ErrPath)
		}
		absolute, absErr := filepath.Abs(path)
		resolved, links, err := pathset.Trace(absolute)
		if err = cmp.Or(absErr, err); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrPath, err)
		}
		if pathset.Within(resolved, s.cfg.NodeDir) {
			return nil, fmt.Errorf("%w: %s is in the node's directory", ErrPath, path)
		}
		all, s.links = append(all, resolved), append(s.links, links...)
	}
	return all, nil
}

// ownHome returns the user's home directory, or "". The "home" of a service account is often a
// system directory that it does not own.
func ownHome() string {
	home, err := os.UserHomeDir()
	if err == nil {
		home, err = Resolve(home)
	}
	if err != nil || home == "/" {
		return ""
	}
	var st syscall.Stat_t
	if syscall.Stat(home, &st) != nil || int(st.Uid) != os.Geteuid() {
		return ""
	}
	return home
}

// Policy returns a policy that the caller may extend.
func (s *Survey) Policy() (*Policy, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if began := time.Now(); began.After(s.due) || s.watch.Changed(s.write) {
		policy, closed := s.survey()
		if err := policy.refuse(closed, filepath.Join(s.cfg.NodeDir, DirName, "closed", "bin")); err != nil {
			s.due = time.Time{} // the watchlist is newer than the policy
			return nil, fmt.Errorf("preparing the sandbox's search path: %w", err)
		}
		s.policy, s.closed = policy, closed
		s.due = time.Now().Add(min(max(repeatFactor*time.Since(began), minRepeat), maxRepeat))
	}
	return s.policy.Clone(), nil
}

func (s *Survey) survey() (*Policy, []Closed) {
	tools := toolchain.Search(s.machine, s.cfg.Path, append(slices.Clip(s.write), s.cfg.NodeDir))
	s.watch = tools.Watch
	p := &Policy{Layers: s.layers, Write: s.write, Path: s.cfg.Path, Env: tools.Env, Offline: !s.cfg.Network}
	owned, defaults := slices.Concat(s.read, s.write), s.defaultPaths(tools.Paths)
	defaults = slices.DeleteFunc(defaults, func(path string) bool { return pathset.WithinAny(path, owned) })

	s.scan = s.scan.Next()
	local := slices.DeleteFunc(slices.Clone(defaults), s.machine.IsPackaged)
	for _, root := range pathset.Outermost(local) {
		hidden := slices.DeleteFunc(s.scan.Find(root), func(path string) bool { return pathset.WithinAny(path, owned) })
		if len(hidden) > maxHidden || len(pathset.Without(root, hidden)) > maxParts {
			hidden = []string{root}
		}
		p.Hidden = append(p.Hidden, hidden...)
	}
	p.Version = s.scan.Version(p.Hidden)

	p.Read = slices.DeleteFunc(pathset.Outermost(defaults), func(path string) bool { return slices.Contains(p.Hidden, path) })
	p.defaults = len(p.Read)
	for _, path := range s.read {
		p.Read = append(p.Read, pathset.Without(path, []string{s.cfg.NodeDir})...)
	}
	p.Read = slices.DeleteFunc(append(p.Read, s.links...), func(path string) bool { return pathset.WithinAny(path, s.write) })

	var closed []Closed
	for _, program := range slices.Sorted(maps.Keys(tools.Programs)) {
		if i := slices.IndexFunc(tools.Programs[program], func(path string) bool { return !p.readable(path) }); i >= 0 {
			closed = append(closed, Closed{Program: program, Needs: p.barrier(tools.Programs[program][i])})
		}
	}
	return p, closed
}

// defaultPaths returns the system's paths and those of toolchains, without the directories of the owner
// and of the node.
func (s *Survey) defaultPaths(tools []string) (paths []string) {
	closed := []string{s.cfg.NodeDir}
	for _, path := range pathset.Outermost(slices.DeleteFunc(tools, func(path string) bool {
		return pathset.Within(s.machine.Home, path) || s.machine.IsPackaged(path) // programs may be in the home, but must not expose all of it
	})) {
		paths = append(paths, pathset.Without(path, closed)...)
	}
	if s.machine.Home != "" {
		closed = append(closed, s.machine.Home)
	}
	for _, path := range pathset.TraceAll(slices.Concat(toolchain.PackagedPaths, s.machine.Local)...) {
		paths = append(paths, pathset.Without(path, closed)...)
	}
	return paths
}

// Description says how a node confines commands.
type Description struct {
	Layers      Layers
	Readable    []string // what commands can read by default
	Hidden      int      // the number of private files and directories in that
	Read, Write []string // the paths that the owner has added
	Closed      []Closed
	Network     bool // commands may use the network on request
}

// Describe returns the result of the latest survey.
func (s *Survey) Describe() *Description {
	_, _ = s.Policy() // if that fails, so do commands, with the reason
	s.mu.Lock()
	defer s.mu.Unlock()
	readable := slices.DeleteFunc(slices.Clone(s.policy.Read), func(path string) bool {
		_, notLink := os.Readlink(path)
		return notLink == nil || pathset.WithinAny(path, s.read) || pathset.Within(path, s.cfg.NodeDir)
	})
	return &Description{
		Layers: s.layers, Readable: readable, Hidden: len(s.policy.Hidden), Read: s.read, Write: s.write,
		Closed: s.closed, Network: s.cfg.Network,
	}
}
