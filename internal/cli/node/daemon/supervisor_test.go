package daemon

import (
	"fmt"
	"os"
	"testing"
)

func TestFindSupervisor(t *testing.T) {
	const userUnit = "0::/user.slice/user-1000.slice/user@1000.service/app.slice/mesh.service\n"
	for _, c := range []struct{ name, key, value, cgroups, want string }{
		{"installed", ServiceVariable, "systemd/system/meshnode.service", "", "sudo systemctl stop meshnode.service"},
		{"user unit", "SYSTEMD_EXEC_PID", "7", userUnit, "systemctl --user stop mesh.service"},
		{"system unit", "SYSTEMD_EXEC_PID", "7", "0::/system.slice/mesh.service\n", "sudo systemctl stop mesh.service"},
		{"delegated unit", "SYSTEMD_EXEC_PID", "7", "0::/system.slice/mesh.service/node\n", "sudo systemctl stop mesh.service"},
		{"Mac without a desktop", ServiceVariable, "launchd/background/a.b", "", fmt.Sprintf("launchctl bootout user/%d/a.b", os.Getuid())},
		{"shell of a terminal that is a unit", "SYSTEMD_EXEC_PID", "6", userUnit, ""},
		{"shell on macOS", "XPC_SERVICE_NAME", "0", "", ""},
	} {
		got := ""
		if s := findSupervisor(func(key string) string { return map[string]string{c.key: c.value}[key] }, 7, 1, c.cgroups); s != nil {
			got = s.StopCommand()
		}
		if got != c.want {
			t.Errorf("%s: the command is %q, want %q", c.name, got, c.want)
		}
	}
}
