package hostfix

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/node/service"
)

// packagedProfile is the AppArmor profile that the Debian package ships for packagedProgram.
//
//go:embed usr.bin.meshnode
var packagedProfile string

const packagedProgram = "/usr/bin/meshnode"

// literalPath matches the paths that mean only themselves in a profile.
var literalPath = regexp.MustCompile(`^/\w[\w./-]*$`)

// profileName returns the conventional name of a program's profile, and of its file.
func profileName(program string) string { return strings.ReplaceAll(program[1:], "/", ".") }

// appArmor exempts the program from Ubuntu's restriction of user namespaces.
func (m Machine) appArmor() *Fix {
	name := profileName(m.Program)
	isRestricted := m.read("/proc/sys/kernel/apparmor_restrict_unprivileged_userns") == "1"
	hasProfile := strings.HasPrefix(m.read("/proc/self/attr/current"), name+" ")
	if !isRestricted || hasProfile {
		return nil
	}

	fix := &Fix{Problem: "AppArmor denies meshnode the user namespaces that images, mounts and ranks need."}
	if err := m.checkProgram(); err != nil {
		fix.Advice = fmt.Sprintf("A profile cannot name this program, because %v.\n"+
			"Install the Debian package, or run the node from a copy that root owns:\n"+
			"sudo install %s /usr/local/bin/meshnode && /usr/local/bin/meshnode doctor --fix", err, shellword.Quote(m.Program))
		return fix
	}

	file := "/etc/apparmor.d/" + name
	if !m.has(file) {
		fix.File = m.path(file)
		fix.Content = strings.NewReplacer(packagedProgram, m.Program, profileName(packagedProgram), name).Replace(packagedProfile)
	}
	fix.Command = m.AsRoot("apparmor_parser", "--replace", m.path(file))
	fix.Advice = "Any user of this machine can then create user namespaces through meshnode.\n" +
		"Afterward, restart the node with " + m.Program + "."
	return fix
}

// checkProgram fails if a profile for the program could apply to a file that root has not chosen.
func (m Machine) checkProgram() error {
	if !literalPath.MatchString(m.Program) {
		return fmt.Errorf("the path %q has special characters", m.Program)
	}
	for name := m.Program; name != "/"; name = filepath.Dir(name) {
		info, err := os.Lstat(m.path(name))
		if err != nil {
			return err
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		isRoots := ok && stat.Uid == m.rootUID
		if !isRoots || info.Mode()&0o022 != 0 {
			return fmt.Errorf("a user other than root can change %s", name)
		}
	}
	return nil
}

// lingering lets the node's user service run without a login.
func (m Machine) lingering(ctx context.Context) (*Fix, error) {
	s, err := service.Find(m.Host, m.Dir)
	if err != nil {
		return nil, err
	}
	if s == nil || s.System || m.Lingers(ctx) {
		return nil, nil
	}

	command := []string{"loginctl", "enable-linger", strconv.Itoa(m.UID)}
	if !m.has("/usr/bin/pkcheck") { // polkit lets users do this for themselves
		command = m.AsRoot(command...)
	}
	return &Fix{Problem: "The node's service runs only while you are logged in.", Command: command}, nil
}

const (
	nvidiaModprobe = "/usr/bin/nvidia-modprobe"
	uvmRuleFile    = "/etc/udev/rules.d/72-meshnode-nvidia-uvm.rules"
	uvmRule        = `# Creates /dev/nvidia-uvm whenever NVIDIA's driver is loaded.
ACTION=="add", DEVPATH=="/bus/pci/drivers/nvidia", RUN+="` + nvidiaModprobe + ` -u -c 0"
`
)

// unifiedMemory creates /dev/nvidia-uvm. CUDA does that on demand through a setuid program, which has
// no effect in a sandbox.
func (m Machine) unifiedMemory() *Fix {
	if !m.has("/dev/nvidiactl") || m.has("/dev/nvidia-uvm") {
		return nil
	}

	fix := &Fix{Problem: "CUDA needs /dev/nvidia-uvm, and cannot create it from inside a sandbox."}
	if !m.has(nvidiaModprobe) {
		fix.Advice = "Install the package nvidia-modprobe, and repeat this command. A container needs the device from its host."
		return fix
	}

	if m.has(filepath.Dir(uvmRuleFile)) && !m.has(uvmRuleFile) {
		fix.File = m.path(uvmRuleFile)
		fix.Content = uvmRule
	}
	fix.Command = m.AsRoot(nvidiaModprobe, "-u", "-c", "0")
	fix.Advice = "Afterward, restart the node."
	return fix
}
