package service

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/cli/node/daemon"
)

// exitAllowance is how long after its handover a node may take to exit before its manager kills it.
const exitAllowance = 22 * time.Second

// deviceVariables limit the GPUs that a node offers. A service that lost them would hand out cards
// that the owner had withheld.
var deviceVariables = []string{"CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES"}

// proxyVariables name the proxy through which a node dials, in uppercase or lowercase.
var proxyVariables = []string{"HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "https_proxy", "all_proxy", "no_proxy"}

// Command is how a service runs its node.
type Command struct {
	Program     string   // absolute
	Flags       []string // of meshnode start
	Env         []string // NAME=VALUE
	StopTimeout time.Duration
	// Withheld names the variables that were left out of Env because they hold credentials. Every user
	// can read a service's definition.
	Withheld []string
}

// NewCommand returns a command that runs this program, with this process's PATH, devices and proxy.
func NewCommand(flags []string, stopTimeout time.Duration) (Command, error) {
	program, err := stablePath()
	if err != nil {
		return Command{}, fmt.Errorf("finding this program: %w", err)
	}
	c := Command{Program: program, Flags: flags, StopTimeout: stopTimeout}
	// A relative directory would mean something else in the service.
	if dirs := slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(dir string) bool { return !filepath.IsAbs(dir) }); len(dirs) > 0 {
		c.Env = append(c.Env, "PATH="+strings.Join(dirs, string(filepath.ListSeparator)))
	}
	for _, name := range deviceVariables {
		if value, set := os.LookupEnv(name); set {
			c.Env = append(c.Env, name+"="+value)
		}
	}
	for _, name := range proxyVariables {
		value := os.Getenv(name)
		if strings.Contains(value, "@") {
			c.Withheld = append(c.Withheld, name)
		} else if value != "" {
			c.Env = append(c.Env, name+"="+value)
		}
	}
	return c, nil
}

// stablePath returns the path by which this program was started. Package managers keep that link and
// change its target on an upgrade.
func stablePath() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	link, err := exec.LookPath(os.Args[0])
	if err == nil {
		link, err = filepath.Abs(link)
	}
	if err == nil && sameFile(link, self) {
		return link, nil
	}
	return self, nil
}

func sameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// args returns the program's arguments in service s.
func (c Command) args(s *Service) []string {
	return append([]string{"--dir", s.dir, "start"}, c.Flags...)
}

// env returns the environment in service s.
func (c Command) env(s *Service) []string {
	return append(slices.Clone(c.Env), daemon.ServiceVariable+"="+s.Variable())
}

// killAfter returns the seconds that the manager must wait after SIGTERM.
func (c Command) killAfter() int { return int((c.StopTimeout + exitAllowance).Seconds()) }
