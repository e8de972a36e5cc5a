// Package rankenv tells the programs in a rank where the other ranks are: it provides the variables that torchrun
// and mpirun read, their host files, and the ssh that leads to those ranks. See docs/reference/ranks.md.
//
// It has no state, and is safe for concurrent use.
package rankenv

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// The variables from which the commands inside a rank learn about it.
const (
	IndexVar  = "MESHNODE_RANK"
	HostsVar  = "MESHNODE_HOSTS" // separated by commas
	DirVar    = "MESHNODE_RANK_DIR"
	SocketVar = "MESHNODE_RANK_SOCKET"
)

// Argument is the first argument with which the meshnode program acts as a command inside a rank.
const Argument = "--inside-rank"

// ssh is the script of that name. A link would not do, because the program's name does not select its mode.
const ssh = "#!/bin/sh\n" +
	`exec "${MESHNODE_PROGRAM:?this node is part of another program, so its ranks have no ssh}" ` + Argument + ` ssh "$@"` + "\n"

// Rank describes one rank of an attempt.
type Rank struct {
	Index int
	Hosts []string // the names or addresses of all ranks, in order
	Port  int      // is free on the first rank
	// Cores and GPUs are what each rank has reserved. No cores mean one.
	Cores, GPUs int
	// Socket leads to the SSH server of the rank whose index a client sends as a line.
	Socket string
	// FirstOnly means that the script does not run on the other ranks.
	FirstOnly bool
}

// Bin returns the directory that must come first in the PATH of a rank that was installed in dir.
func Bin(dir string) string { return filepath.Join(dir, "bin") }

// Install writes the rank's files to a directory that the rank sees at the same path, and returns its variables.
func (r Rank) Install(dir string) (env []string, err error) {
	openMPIHosts := filepath.Join(dir, "hosts")
	mpichHosts := filepath.Join(dir, "hosts.mpich")
	agent := filepath.Join(Bin(dir), "ssh")
	if err := cmp.Or(
		os.MkdirAll(Bin(dir), 0o755),
		os.WriteFile(agent, []byte(ssh), 0o755),
		os.WriteFile(openMPIHosts, r.hostFile("%s slots=%d\n"), 0o644),
		os.WriteFile(mpichHosts, r.hostFile("%s:%d\n"), 0o644),
	); err != nil {
		return nil, fmt.Errorf("preparing rank %d: %w", r.Index, err)
	}
	set := func(value string, names ...string) {
		for _, name := range names {
			env = append(env, name+"="+value)
		}
	}
	set(strconv.Itoa(r.Index), IndexVar)
	set(strings.Join(r.Hosts, ","), HostsVar)
	set(dir, DirVar)
	set(r.Socket, SocketVar)
	set(openMPIHosts, "MESHNODE_HOSTFILE")

	place := []string{
		"NNODES=" + strconv.Itoa(len(r.Hosts)), "NODE_RANK=" + strconv.Itoa(r.Index),
		"MASTER_ADDR=" + r.Hosts[0], "MASTER_PORT=" + strconv.Itoa(r.Port),
	}
	env = append(env, place...)
	if !r.FirstOnly { // a torchrun on the first rank alone would wait forever for the others
		for _, pair := range place {
			env = append(env, "PET_"+pair)
		}
		set(strconv.Itoa(max(1, r.GPUs)), "PET_NPROC_PER_NODE")
	}

	// Open MPI, under the names of its versions 4 and 5. It must not look for Slurm's or another cluster's commands.
	set(openMPIHosts, "OMPI_MCA_orte_default_hostfile", "PRTE_MCA_prte_default_hostfile")
	set("^slurm", "OMPI_MCA_ras", "PRTE_MCA_ras", "OMPI_MCA_plm", "PRTE_MCA_plm")
	set(agent, "OMPI_MCA_plm_rsh_agent", "PRTE_MCA_plm_ssh_agent")
	set("1", "OMPI_MCA_plm_rsh_no_tree_spawn", "PRTE_MCA_plm_ssh_no_tree_spawn")
	set("0", "OMPI_MCA_plm_rsh_assume_same_shell", "PRTE_MCA_plm_ssh_assume_same_shell") // the user's may be csh
	// Other tasks share the machine, and each job would bind to its first cores.
	set("none", "OMPI_MCA_hwloc_base_binding_policy", "PRTE_MCA_hwloc_default_binding_policy")

	// MPICH. It would replace each rank's own variables with the first's, whereas ssh passes on only the script's.
	set(mpichHosts, "HYDRA_HOST_FILE")
	set("user", "HYDRA_RMK")
	set("ssh", "HYDRA_LAUNCHER")
	set(agent, "HYDRA_LAUNCHER_EXEC")
	set("none", "HYDRA_ENV")
	// Ranks on one machine cannot open each other's descriptors in /proc, through which UCX would share memory.
	set("n", "UCX_POSIX_USE_PROC_LINK")
	return env, nil
}

// hostFile formats the name and the cores of each rank.
func (r Rank) hostFile(format string) (text []byte) {
	for _, host := range r.Hosts {
		text = fmt.Appendf(text, format, host, max(1, r.Cores))
	}
	return text
}
