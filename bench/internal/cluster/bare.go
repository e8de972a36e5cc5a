package cluster

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
)

// bareScript hides the directories before "--", and executes the words after it. The mounts are private,
// because "ip netns exec" creates a mount namespace too.
const bareScript = `
	while [ "$1" != -- ]; do mount -t tmpfs hidden "$1" && shift || exit; done
	shift
	mkdir -p "$HOME" && cd "$HOME" && exec "$@"`

// barePath has the system's programs only.
const barePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Command returns a command that runs a program on a host. See also [Config.Private].
func (c *Cluster) Command(host int, program string, args ...string) *exec.Cmd {
	if c.cfg.Emulated {
		return c.Machines[host].enclose(c.Network.command(host, program, args...), c.cfg.Env)
	}
	if host == 0 || len(c.cfg.Private) == 0 {
		cmd := c.Network.command(host, program, args...)
		cmd.Env = append(cmd.Environ(), c.cfg.Env...)
		return cmd
	}
	hidden := slices.Clone(c.cfg.Private)
	if len(c.Members) > 0 {
		hidden = append(hidden, c.Members[0].Home)
	}
	words := slices.Concat([]string{"-c", bareScript, "sh"}, hidden, []string{"--", program}, args)
	cmd := c.Network.command(host, "sh", words...)
	cmd.Env = []string{"PATH=" + barePath, "HOME=" + filepath.Join(c.cfg.Dir, "home"+strconv.Itoa(host))}
	return cmd
}
