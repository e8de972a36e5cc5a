package daemon

import (
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/shellword"
)

// ServiceVariable is set by the services that meshnode service installs. Its value is the
// manager, the scope and the service's name, such as systemd/user/meshnode.service.
const ServiceVariable = "MESHNODE_SERVICE"

// The service managers.
const (
	Systemd = "systemd"
	Launchd = "launchd"
)

// Supervisor is the service that runs a node.
type Supervisor struct {
	Manager string `json:"manager"`
	Name    string `json:"name"`
	System  bool   `json:"system"` // it belongs to the machine, not to a user's session
	// Installed means that meshnode service wrote it, so it does not restart a node that stopped cleanly.
	Installed bool `json:"installed"`
	// Background means that launchd runs a user's service outside of any desktop session.
	Background bool `json:"background,omitempty"`
}

// Variable returns the value of ServiceVariable for s.
func (s Supervisor) Variable() string {
	if s.System {
		return s.Manager + "/system/" + s.Name
	}
	if s.Background {
		return s.Manager + "/background/" + s.Name
	}
	return s.Manager + "/user/" + s.Name
}

// Target returns launchctl's name for the service.
func (s Supervisor) Target() string { return s.Domain() + "/" + s.Name }

// Domain returns the launchd domain of the service.
func (s Supervisor) Domain() string {
	if s.System {
		return "system"
	}
	if s.Background {
		return "user/" + strconv.Itoa(os.Getuid())
	}
	return "gui/" + strconv.Itoa(os.Getuid())
}

// StartCommand returns the shell command that starts the service.
func (s Supervisor) StartCommand() string { return s.command("start", "kickstart") }

// StopCommand returns the shell command that stops the service without a restart.
func (s Supervisor) StopCommand() string { return s.command("stop", "bootout") }

func (s Supervisor) command(systemd, launchd string) string {
	sudo, scope := "", "--user "
	if s.System {
		sudo, scope = "sudo ", ""
	}
	if s.Manager == Launchd {
		return sudo + "launchctl " + launchd + " " + shellword.Quote(s.Target())
	}
	return sudo + "systemctl " + scope + systemd + " " + shellword.Quote(s.Name)
}

// ownSupervisor returns the service whose main process this is, or nil.
func ownSupervisor() *Supervisor {
	cgroups, _ := os.ReadFile("/proc/self/cgroup") // only Linux has it
	return findSupervisor(os.Getenv, os.Getpid(), os.Getppid(), string(cgroups))
}

func findSupervisor(getenv func(string) string, pid, parent int, cgroups string) *Supervisor {
	if parts := strings.SplitN(getenv(ServiceVariable), "/", 3); len(parts) == 3 {
		return &Supervisor{Manager: parts[0], System: parts[1] == "system", Background: parts[1] == "background", Name: parts[2], Installed: true}
	}
	// A terminal's shell inherits the managers' variables, so the process must be checked too.
	if getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(pid) {
		for line := range strings.Lines(cgroups) {
			unit := strings.TrimSuffix(strings.TrimSpace(line), "/"+cgroup.NodeGroup)
			if name := path.Base(unit); strings.HasSuffix(name, ".service") && !strings.HasPrefix(name, "user@") {
				return &Supervisor{Manager: Systemd, Name: name, System: !strings.Contains(line, "/user@")}
			}
		}
	}
	if name := getenv("XPC_SERVICE_NAME"); parent == 1 && strings.Contains(name, ".") {
		return &Supervisor{Manager: Launchd, Name: name, System: os.Getuid() == 0}
	}
	return nil
}
