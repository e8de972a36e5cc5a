//go:build linux && (amd64 || arm64)

package netns

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"
)

const (
	hostsPath    = "/etc/hosts"
	nsswitchPath = "/etc/nsswitch.conf"
	// scratchDir is covered for a moment by the file system from which a mount is taken. Every system has it.
	scratchDir = "/dev"
)

// hostSources matches the line that lists where the C library looks up hosts.
var hostSources = regexp.MustCompile(`(?m)^\s*hosts:.*$`)

// setNames makes the host name, /etc and /sys describe the calling thread's network. A sandbox builds its root
// directory from these mounts.
func (c *Config) setNames() error {
	if err := unix.Sethostname([]byte(c.Hosts[c.Self].Name)); err != nil {
		return fmt.Errorf("cannot set a host name (%w); run the node's service without ProtectHostname", err)
	}
	// The machine's later mounts appear here, but none of these appears there.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return errNoNamespaces(err)
	}
	if err := coverFile(hostsPath, c.hostsFile()); err != nil {
		return err
	}
	// Services such as systemd-resolved would answer from the machine's hosts.
	if sources, err := os.ReadFile(nsswitchPath); err == nil {
		if err := coverFile(nsswitchPath, hostSources.ReplaceAll(sources, []byte("hosts: files"))); err != nil {
			return err
		}
	}
	// UCX lists interfaces there. A container that masks parts of /sys refuses this, and other programs do without.
	_ = withScratch("sysfs", unix.MS_RDONLY, func() error {
		if err := cover("/sys/devices/virtual/net", "devices/virtual/net"); err != nil {
			return err
		}
		return cover("/sys/class/net", "class/net")
	})
	return nil
}

func (c *Config) hostsFile() []byte {
	text := []byte("127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n")
	for _, h := range c.Hosts {
		text = fmt.Appendf(text, "%s\t%s\n", h.Address, h.Name)
	}
	return text
}

// coverFile shows other content at the path of a file.
func coverFile(path string, content []byte) error {
	name := filepath.Base(path)
	err := withScratch("tmpfs", 0, func() error {
		if err := os.WriteFile(filepath.Join(scratchDir, name), content, 0o644); err != nil {
			return err
		}
		return cover(path, name)
	})
	if err != nil {
		return fmt.Errorf("cannot cover %s, which must exist: %w", path, err)
	}
	return nil
}

// withScratch calls f while a new file system is mounted at scratchDir.
func withScratch(kind string, flags uintptr, f func() error) error {
	if err := unix.Mount(kind, scratchDir, kind, flags|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return os.NewSyscallError("mount", err)
	}
	err := f()
	if failed := unix.Unmount(scratchDir, unix.MNT_DETACH); failed != nil {
		return os.NewSyscallError("umount", failed)
	}
	return err
}

// cover mounts an entry of scratchDir at path.
func cover(path, entry string) error {
	return os.NewSyscallError("mount", unix.Mount(filepath.Join(scratchDir, entry), path, "", unix.MS_BIND, ""))
}
