package pythonenv

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

const (
	// lockPoll is how often a command checks whether another has finished installing.
	lockPoll = 50 * time.Millisecond
	// quietPolls is the number of those checks after which it says that it waits.
	quietPolls = 40
)

// installProject has a project's own tool provide its environment, and returns that as parts. A new environment
// is made in the user's cache. Selection has uv's flags for further extras and groups.
func installProject(ctx context.Context, project string, selection []string, stderr io.Writer) (parts, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return parts{}, err
	}
	prefix := filepath.Join(cache, "meshnode", "projects", fmt.Sprintf("%x", sha256.Sum256([]byte(project)))[:16])
	if err := os.MkdirAll(filepath.Dir(prefix), 0o700); err != nil {
		return parts{}, err
	}
	lock, err := lockProject(ctx, prefix+".lock", stderr)
	if err != nil {
		return parts{}, err
	}
	defer lock.Close()

	i := &installer{project: project, prefix: prefix, selection: selection, stderr: stderr}
	if err := i.install(ctx); err != nil {
		return parts{}, err
	}
	python, err := pyrun.Interpreter(i.prefix)
	return parts{isFresh: strings.HasPrefix(i.prefix, prefix), interpreter: python, project: project, listing: i.listing, selection: i.selection}, err
}

// lockProject waits until no other command installs a project. It has no timeout, because two installers would
// damage the environment.
func lockProject(ctx context.Context, path string, stderr io.Writer) (*os.File, error) {
	for polls := 0; ; polls++ {
		lock, err := disk.Lock(path, os.O_RDWR|os.O_CREATE, syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return lock, err
		}
		if polls == quietPolls {
			fmt.Fprintln(stderr, "meshnode: waiting for another of your commands, which is installing this project; resume or end it if it is stopped")
		}
		if !lifetime.Sleep(ctx, lockPoll) {
			return nil, context.Cause(ctx)
		}
	}
}

// preferUV returns the environment that uv keeps for a project's script that has a PEP 723 block, or "".
func (s *sender) preferUV(ctx context.Context, script string) (string, error) {
	if !isInstalled("uv") || s.project == "" || !envplan.HasInlineBlock(script) {
		return "", nil
	}
	sync := exec.CommandContext(ctx, "uv", "sync", "--quiet", "--script", script)
	if exists(script + ".lock") {
		sync.Args = append(sync.Args, "--frozen")
	}
	sync.Env = uvEnviron()
	sync.Stderr = s.stderr
	if err := sync.Run(); err != nil {
		return "", fmt.Errorf("uv could not install its dependencies: %w", err)
	}
	find := exec.CommandContext(ctx, "uv", "python", "find", "--script", script)
	find.Env = uvEnviron()
	find.Stderr = s.stderr
	python, err := find.Output()
	if err != nil {
		return "", fmt.Errorf("uv could not find its environment: %w", err)
	}
	return filepath.Dir(filepath.Dir(strings.TrimSpace(string(python)))), nil
}
