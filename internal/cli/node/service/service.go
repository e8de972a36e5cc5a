// Package service installs a node as a service of systemd or launchd, so that it starts with the
// machine or at login.
//
// A [Service] holds no mutable state, and is safe for concurrent use.
package service

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/storage"
)

// Host is the machine and the user that a service is installed for.
type Host struct {
	OS     string
	UID    int
	Home   string
	Config string // the user's configuration directory on Linux
	Root   string // the root of the file system
	// Run runs a program and returns its standard output.
	Run func(ctx context.Context, args ...string) (string, error)
}

// ThisHost returns this machine and the current user.
func ThisHost() (Host, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		return Host{}, err
	}
	config, err := os.UserConfigDir()
	return Host{OS: runtime.GOOS, UID: os.Getuid(), Home: home, Config: config, Root: "/", Run: run}, err
}

func run(ctx context.Context, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second // a killed sudo may leave its command behind
	cmd.Stderr = &stderr        // sudo asks for its password on the terminal itself
	out, err := cmd.Output()
	if message := strings.TrimSpace(stderr.String()); err != nil && message != "" {
		err = errors.New(message)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(args, " "), err)
	}
	return string(out), nil
}

// AsRoot returns the command that runs args as root.
func (h Host) AsRoot(args ...string) []string {
	if h.UID == 0 {
		return args
	}
	return append([]string{"sudo"}, args...)
}

// InstallFile writes a file that root owns and every user can read.
func (h Host) InstallFile(ctx context.Context, path string, text []byte) error {
	staging, err := os.MkdirTemp("", "meshnode-service-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staging)
	staged := filepath.Join(staging, filepath.Base(path))
	if err := os.WriteFile(staged, text, 0o600); err != nil {
		return err
	}
	_, err = h.Run(ctx, h.AsRoot("install", "-m", "644", staged, path)...)
	return err
}

// manager is systemd or launchd.
type manager interface {
	// definition returns the contents of the service's file.
	definition(s *Service, c Command) ([]byte, error)
	// start loads the file, enables the service and starts it.
	start(ctx context.Context, s *Service) error
	// remove stops and disables the service, and deletes its file.
	remove(ctx context.Context, s *Service) error
	// inspect fills in the fields of st that only the manager knows.
	inspect(ctx context.Context, s *Service, st *Status) error
}

// Service is the service of one node directory, which need not be installed.
type Service struct {
	daemon.Supervisor
	File string

	host    Host
	dir     string
	manager manager
}

// New returns the user or system service of the node in dir, which must be absolute.
func New(h Host, dir string, system bool) (*Service, error) {
	name := "meshnode"
	if system || dir != filepath.Join(h.Home, ".meshnode") { // a machine may run several nodes
		sum := sha256.Sum256([]byte(dir))
		name += fmt.Sprintf("-%x", sum[:4])
	}
	s := &Service{System: system, Installed: true, host: h, dir: dir}
	switch h.OS {
	case "linux":
		s.manager, s.Manager, s.Name = systemd{}, daemon.Systemd, name+".service"
		s.File = filepath.Join(h.Config, "systemd/user", s.Name)
		if system {
			s.File = filepath.Join(h.Root, "etc/systemd/system", s.Name)
		}
	case "darwin":
		s.manager, s.Manager, s.Name = launchd{}, daemon.Launchd, "io.github.meshnode."+name
		s.File = filepath.Join(h.Home, "Library/LaunchAgents", s.Name+".plist")
		if system {
			s.File = filepath.Join(h.Root, "Library/LaunchDaemons", s.Name+".plist")
		}
		s.Background = isBackgroundAgent(s.File)
	default:
		return nil, fmt.Errorf("services are supported on Linux and macOS, not on %s", h.OS)
	}
	return s, nil
}

// Find returns the installed service of the node in dir, or nil if it has none.
func Find(h Host, dir string) (*Service, error) {
	for _, system := range []bool{false, true} {
		s, err := New(h, dir, system)
		if err != nil {
			return nil, err
		}
		if _, err := os.Stat(s.File); !errors.Is(err, fs.ErrNotExist) {
			return s, err
		}
	}
	return nil, nil
}

// String describes the service, as in "the systemd user service meshnode.service".
func (s *Service) String() string {
	if s.System {
		return "the " + s.Manager + " system service " + s.Name
	}
	return "the " + s.Manager + " user service " + s.Name
}

// Definition returns the contents of the file of a service that runs c.
func (s *Service) Definition(c Command) ([]byte, error) { return s.manager.definition(s, c) }

// Uninstall stops the service and removes it. It leaves the node's directory alone.
func (s *Service) Uninstall(ctx context.Context) error { return s.manager.remove(ctx, s) }

// Status is the state of a service.
type Status struct {
	Manager string `json:"manager"`
	Name    string `json:"name"`
	System  bool   `json:"system"`
	File    string `json:"file"`
	State   string `json:"state"` // in the manager's words
	Running bool   `json:"running"`
	// NeedsLogin reports that the service runs only while its user is logged in.
	NeedsLogin bool `json:"needs_login"`
}

// Status asks the manager for the state of the service.
func (s *Service) Status(ctx context.Context) (Status, error) {
	st := Status{Manager: s.Manager, Name: s.Name, System: s.System, File: s.File}
	err := s.manager.inspect(ctx, s, &st)
	return st, err
}

// LogCommand returns the shell command that shows the service's log.
func (s *Service) LogCommand() string {
	switch {
	case s.Manager == daemon.Launchd:
		return "tail " + shellword.Quote(filepath.Join(s.dir, daemon.LogName))
	case s.System:
		return "sudo journalctl -u " + shellword.Quote(s.Name)
	}
	return "journalctl --user -u " + shellword.Quote(s.Name)
}

// control runs a command that changes the service, with sudo if that is needed.
func (s *Service) control(ctx context.Context, args ...string) error {
	if s.System {
		args = s.host.AsRoot(args...)
	}
	_, err := s.host.Run(ctx, args...)
	return err
}

func (s *Service) writeFile(ctx context.Context, text []byte) error {
	if !s.System {
		if err := os.MkdirAll(filepath.Dir(s.File), 0o755); err != nil {
			return err
		}
		return storage.ReplaceFile(s.File, text, true)
	}
	return s.host.InstallFile(ctx, s.File, text)
}

func (s *Service) removeFile(ctx context.Context) error {
	if s.System {
		return s.control(ctx, "rm", "-f", s.File)
	}
	return os.Remove(s.File)
}

// userName returns the login name of the service's user.
func (s *Service) userName() (string, error) {
	u, err := user.LookupId(strconv.Itoa(s.host.UID))
	if err != nil {
		return "", fmt.Errorf("finding the current user's name: %w", err)
	}
	return u.Username, nil
}
