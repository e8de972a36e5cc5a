package sandbox

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// The kernel reports denials only to the system's audit log, so hints rest on what a command has printed.
// Commands have the locale C.UTF-8.
var (
	deniedText   = regexp.MustCompile(`(?i)permission denied|operation not permitted|read-only file system`)
	readOnlyText = regexp.MustCompile(`(?i)read-only file system`)
	missingText  = regexp.MustCompile(`(?i)no such file|not found|directory nonexistent|does not exist|can't cd to`)
	connectText  = regexp.MustCompile(`(?i)connect|refused`) // libraries also probe for servers that they can do without
	// notExecutableText is how a shell, timeout, env or nohup refuses to start a file of the working directory.
	notExecutableText = regexp.MustCompile(`(?:sh: (?:(?:line )?\d+: )?|failed to run command ['‘]|env: ['‘])(\./[^\s'’:]+)['’]?: Permission denied`)
	pathText          = regexp.MustCompile(`['"‘](/[^'"’]+)['"’]|(?:^|[\s=(])(/[^\s'":,()]+)`)
)

const (
	networkHint = "hint: the sandbox on this node refused a network connection; request it with --network" + forwardHint
	offlineHint = "hint: the sandbox on this node refused a network connection; the node's owner can allow those with --sandbox-network" +
		forwardHint
	forwardHint = " (a service of the mesh needs only meshnode forward)\n"
	proxyHint   = "hint: a rank reaches hosts outside its job only through $HTTPS_PROXY; other programs need --host-network\n"
	serverHint  = "hint: no server listened on the task's own loopback interface; this node's sandbox hides the machine's servers %s\n"
	readHint    = "hint: %s is outside this node's sandbox; send it with --project and --file if it is an input, " +
		"or name an output's directory with --project and --return DIR/, relative to the project; or use --mount, or ask the node's owner for --sandbox-read or --sandbox-write\n"
	writeHint = "hint: %s is read-only in this node's sandbox; write to the working directory, or ask the node's owner for --sandbox-write\n"
	mountHint = "hint: %s is mounted read-only; to write there, end the value of --mount with :rw\n"
	chmodHint = "hint: if %s is meant to be run, make it executable with chmod +x before you send it\n"
	userHint  = "hint: the command has switched users, but the image's files and the sent ones belong to root; " +
		"before the switch, run chown -R USER on what it needs, such as . and $HOME\n"
	accessHint = "hint: this command ran in a sandbox, where it can write only to its working directory, $HOME and $TMPDIR; " +
		"the node's owner can open other paths with --sandbox-read and --sandbox-write\n"
)

// serverRemedy completes serverHint.
func (p *Policy) serverRemedy() string {
	switch {
	case p.Proxied:
		return "without --host-network"
	case p.Offline:
		return "unless its owner sets --sandbox-network and the job has --network"
	}
	return "without --network, or --host-network for ranks"
}

// pathHint explains the last error in a command's standard error that the policy may have caused. It never
// looks at the disk, so it reveals nothing about the paths that it names.
func (p *Policy) pathHint(stderr string, own []string, l *rootfs.Layout) (hint string) {
	mounts := l.ReadOnlyTrees()
	for _, line := range slices.Backward(strings.Split(stderr, "\n")) {
		if m := notExecutableText.FindStringSubmatch(line); m != nil {
			return fmt.Sprintf(chmodHint, m[1])
		}
		denied := deniedText.MatchString(line)
		missing := p.Layers.Namespaces && !p.Image && missingText.MatchString(line)
		if !denied && !missing {
			continue
		}
		if denied && !p.Image { // a command may write to its image
			hint = accessHint
		}
		hitsMount := len(mounts) > 0 && readOnlyText.MatchString(line)
		if hitsMount { // unless the line names another absolute path
			hint = fmt.Sprintf(mountHint, strings.Join(mounts, " or "))
		}
		for _, m := range slices.Backward(pathText.FindAllStringSubmatch(line, -1)) {
			switch path := filepath.Clean(cmp.Or(m[1], m[2])); {
			case hitsMount && pathset.WithinAny(path, mounts):
				return fmt.Sprintf(mountHint, path)
			case pathset.WithinAny(path, slices.Concat(own, p.Write, writableDevices)) || pathset.Within(path, "/proc"):
			case !p.readable(path) && p.Image:
			case !p.readable(path):
				return fmt.Sprintf(readHint, path)
			case denied && !strings.HasPrefix(line, m[0]+":"): // otherwise it is the name of the program
				return fmt.Sprintf(writeHint, path)
			}
		}
		if hitsMount {
			return hint
		}
	}
	return hint
}
