package pythonenv

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// description is the argument of meshnode env run.
type description struct {
	Kind     string         `json:"kind"` // with Name, it describes the entry in the node's cache
	Name     string         `json:"name"`
	Digest   string         `json:"digest"`
	Sets     []protocol.CID `json:"sets"`
	Variable string         `json:"variable"` // gets its path
}

// Run has the task's node provide an interpreter or a conda environment, and replaces this process with a
// command, which inherits the entry's lock. If it fails, the task moves to another node.
func Run(ctx context.Context, home config.Home, described string, words []string, stderr io.Writer) error {
	tree := description{Kind: "conda environment", Variable: envspec.CondaVar}
	if err := json.Unmarshal([]byte(described), &tree); err != nil {
		return fmt.Errorf("reading the description of the environment: %w", err)
	}
	program, err := exec.LookPath(words[0])
	if err != nil {
		return err
	}
	prefix, lock, err := provide(ctx, home, tree)
	if err != nil {
		fmt.Fprintf(stderr, "reporter:unavailable:cannot copy the %s %s: %v\n", tree.Kind, tree.Name, err)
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

func provide(ctx context.Context, home config.Home, tree description) (prefix string, lock *os.File, err error) {
	node, err := home.Dial()
	if err != nil {
		return "", nil, err
	}
	defer node.Close()
	q := api.CachedFiles{Key: tree.Digest, Name: tree.Kind, Version: tree.Name, Sets: tree.Sets, Relocate: true}
	dir, err := route.CacheFiles.Call(ctx, node, q, nil)
	if err != nil {
		return "", nil, err
	}
	lock, err = envcache.Lock(dir.Path)
	return dir.Path, lock, err
}
