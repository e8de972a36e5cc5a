package pythonenv

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/cli/jobs/launcher"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/exec/envcache"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Run is the launcher's way to a conda environment that needs no Python. It puts the tree that described names into
// the cache of the task's node, and replaces this process with a command, which inherits the entry's lock.
// If it fails, the task moves to another node.
func Run(ctx context.Context, home config.Home, described string, words []string, stderr io.Writer) error {
	tree := launcher.Description{Variable: launcher.CondaVar}
	if err := json.Unmarshal([]byte(described), &tree); err != nil {
		return fmt.Errorf("reading the description of the environment: %w", err)
	}
	nodeDir, err := home.Path()
	if err != nil {
		return err
	}
	program, err := exec.LookPath(words[0])
	if err != nil {
		return err
	}
	entry := envcache.Package{Name: "conda environment", Version: tree.Name, Digest: tree.Digest, Bytes: tree.Size}
	prefix, lock, err := envcache.In(nodeDir).Provide(entry, func(dir *os.Root, final string) error {
		for _, set := range tree.Sets {
			if err := fetch(ctx, home, set, dir); err != nil {
				return err
			}
		}
		return envtree.Relocate(dir, final)
	})
	if err != nil {
		fmt.Fprintf(stderr, "reporter:unavailable:cannot copy the conda environment %s: %v\n", tree.Name, err)
		return err
	}
	defer lock.Close()
	// A script may use the descriptors up to 9 for itself.
	if _, err := unix.FcntlInt(lock.Fd(), unix.F_DUPFD, 100); err != nil {
		return err
	}
	if err := os.Setenv(tree.Variable, prefix); err != nil {
		return err
	}
	return syscall.Exec(program, words, os.Environ())
}

func fetch(ctx context.Context, home config.Home, set string, dir *os.Root) error {
	root, err := protocol.ParseCID(set)
	if err != nil {
		return err
	}
	node, err := home.Dial()
	if err != nil {
		return err
	}
	defer node.Close()
	r, w := io.Pipe()
	go func() { w.CloseWithError(route.ExportFileSet.Call(ctx, node, root, w)) }()
	return cmp.Or(envtree.Unpack(dir, r), r.Close())
}
