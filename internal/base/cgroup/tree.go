package cgroup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// DelegatedVar is set to 1 by a service that leaves its cgroup to the node. Permissions do not show
// that, because a user can write to all groups of the user's systemd, and root to any.
const DelegatedVar = "MESHNODE_CGROUP_DELEGATED"

// NodeGroup is the name of the subgroup into which the node moves.
const NodeGroup = "node"

const scriptsGroup = "scripts"

// minMemory is the lowest limit of a group. It leaves room for the caller of Group.Start.
const minMemory = 64 << 20

// Tree is a delegated cgroup that is ready for groups.
type Tree struct {
	dir       string
	processes int64 // the processes and threads that the whole tree can have
}

// Delegated returns this process's delegated cgroup, or nil without a usable one.
// The first call moves this process, which must have no children at that time.
var Delegated = sync.OnceValues(func() (*Tree, error) {
	if os.Getenv(DelegatedVar) != "1" {
		return nil, nil
	}
	h := ownHierarchy()
	return openTree(filepath.Join(h.root, h.path(unified)), stricter(h.limits().Processes, machineProcesses()))
})

// machineProcesses returns how many processes and threads this user can have outside of any cgroup.
func machineProcesses() int64 {
	const settings = "/proc/sys/kernel"
	limit := stricter(parseLimit(readText(settings, "pid_max")), parseLimit(readText(settings, "threads-max")))

	var user unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NPROC, &user) == nil && user.Cur <= maxLimit {
		limit = stricter(limit, int64(user.Cur))
	}
	return limit
}

// checkDelegation returns why this process cannot divide the cgroup in dir, or nil.
func checkDelegation(dir string) error {
	controllers := strings.Fields(readText(dir, "cgroup.controllers"))
	if !slices.Contains(controllers, "memory") || !slices.Contains(controllers, "pids") {
		return fmt.Errorf("%s is not a cgroup v2 with the controllers memory and pids", dir)
	}
	if strings.TrimSpace(readText(dir, "cgroup.procs")) != strconv.Itoa(os.Getpid()) {
		return fmt.Errorf("the node is not the only process in %s", dir)
	}
	return nil
}

// isNodeGroup reports whether an earlier program of this process has moved it to dir. Any other process that inherits
// DelegatedVar and that group is the node's child.
func isNodeGroup(dir string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(dir), scriptsGroup))
	members := strings.Fields(readText(dir, "cgroup.procs"))
	return filepath.Base(dir) == NodeGroup && err == nil && !slices.Contains(members, strconv.Itoa(os.Getppid()))
}

func openTree(dir string, processes int64) (*Tree, error) {
	if processes == 0 {
		return nil, errors.New("the machine's limit on processes is unknown")
	}
	if isNodeGroup(dir) {
		return &Tree{dir: filepath.Dir(dir), processes: processes}, nil
	}
	if err := checkDelegation(dir); err != nil {
		return nil, err
	}

	node := filepath.Join(dir, NodeGroup)
	scripts := filepath.Join(dir, scriptsGroup)
	for _, group := range []string{node, scripts} {
		if err := os.MkdirAll(group, 0o755); err != nil {
			return nil, err
		}
	}

	// Only a group without processes can pass controllers to its subgroups.
	if err := moveSelf(node); err != nil {
		return nil, err
	}
	for _, parent := range []string{dir, scripts} {
		if err := set(parent, "cgroup.subtree_control", "+memory +pids"); err != nil {
			return nil, err
		}
	}

	// The rest is the node's, because a Go program crashes when it cannot start a thread.
	if err := set(scripts, "pids.max", processes*3/4); err != nil {
		return nil, err
	}
	return &Tree{dir: dir, processes: processes}, nil
}

// GroupProcesses returns how many processes and threads each group can have. A group that has them all
// leaves some for its neighbors. The result is 0 for a nil t.
func (t *Tree) GroupProcesses() int64 {
	if t == nil {
		return 0
	}
	return t.processes / 2
}

// NewGroup creates a group that can use the given bytes of memory. The caller must call its Remove.
func (t *Tree) NewGroup(memory int64) (*Group, error) {
	g := &Group{
		Dir:       filepath.Join(t.dir, scriptsGroup, rand.Text()),
		Home:      filepath.Join(t.dir, NodeGroup),
		Processes: t.GroupProcesses(),
	}
	if err := os.Mkdir(g.Dir, 0o755); err != nil {
		return nil, err
	}
	if err := g.setLimits(max(memory, minMemory)); err != nil {
		return nil, errors.Join(err, g.Remove())
	}
	return g, nil
}

// moveSelf moves all threads of this process to the group in dir.
func moveSelf(dir string) error { return set(dir, "cgroup.procs", 0) }

// set writes to a file of the group in dir.
func set(dir, name string, value any) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	return errors.Join(err, f.Close())
}
