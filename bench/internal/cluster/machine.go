package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// Machine emulates a computer with one slow core. It is a host's network namespace, and a cgroup with every
// process of [Cluster.Command] and its descendants. Closing the cluster kills them all.
type Machine struct {
	group cgroup
	veth  string // the bridge's end of the host's link
}

// Costs is what a machine has used so far.
type Costs struct {
	CPU     time.Duration
	Sent    int64 // bytes to other machines, with headers
	Written int64 // bytes to disk, by the live processes and the children that they have reaped
}

// oneCore makes Go, Python, the numeric libraries, Arrow and DuckDB size their thread pools for one core,
// however many the real machine has. Pinning would make machines wait for one core while another is idle.
var oneCore = []string{
	"GOMAXPROCS=1", "PYTHON_CPU_COUNT=1", "OMP_NUM_THREADS=1",
	"SLURM_CPUS_ON_NODE=1", // DuckDB has no variable of its own
}

// enterScript moves the shell into two cgroups, and executes the remaining words.
const enterScript = `echo $$ >"$1/cgroup.procs" && echo $$ >"$2/cgroup.procs" && shift 2 && exec "$@"`

// CheckMachines returns an error if this process cannot emulate machines.
func CheckMachines() error {
	const needs = "emulated machines need Linux, root, the program ip, and cgroups (v1 or v2) that limit CPU time"
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		return errors.New(needs)
	}

	n := &namespaces{prefix: newPrefix(), hosts: 1}
	group, err := newCgroup(cgroupRoot, n.prefix)
	if err == nil {
		err = errors.Join(group.limit(1), group.remove())
	}
	if err == nil {
		err = errors.Join(n.create(), n.remove())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", needs, err)
	}
	return nil
}

// createMachines gives each host a cgroup with the name of its namespace, which no other process uses.
func (c *Cluster) createMachines() error {
	network, ok := c.Network.(*namespaces)
	if !ok {
		return errors.New("emulated machines need network namespaces")
	}
	for host := range network.hosts {
		group, err := newCgroup(cgroupRoot, network.namespace(host))
		if err != nil {
			return err
		}
		c.Machines = append(c.Machines, &Machine{group: group, veth: network.veth(host)})
	}
	return nil
}

// enclose returns a command that runs inner in the machine's cgroup, with further variables.
func (m *Machine) enclose(inner *exec.Cmd, env []string) *exec.Cmd {
	enter := []string{"-c", enterScript, "sh", m.group.limiting, m.group.counting}
	cmd := exec.Command("sh", slices.Concat(enter, inner.Args)...)
	cmd.Env = slices.Concat(os.Environ(), oneCore, env)
	return cmd
}

// Limit allows the machine a share of one core, which is at least MinShare. Zero removes the limit.
func (m *Machine) Limit(share float64) error { return m.group.limit(share) }

// Costs returns what the machine has used so far.
func (m *Machine) Costs() (c Costs, err error) {
	if c.CPU, err = m.group.cpu(); err != nil {
		return c, err
	}
	for _, pid := range m.group.pids() {
		_, written, _ := proc.IO(pid) // the count of an exited process passes to its parent
		c.Written += written
	}
	c.Sent, err = readNumber(filepath.Join("/sys/class/net", m.veth, "statistics", "rx_bytes"), "")
	return c, err
}
