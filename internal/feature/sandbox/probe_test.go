//go:build linux && (amd64 || arm64)

package sandbox

import (
	"strings"
	"testing"
)

func TestNamespaceRemedy(t *testing.T) {
	for setting, want := range map[string]string{
		"kernel/apparmor_restrict_unprivileged_userns=1": "AppArmor profile",
		"kernel/unprivileged_userns_clone=0":             "kernel.unprivileged_userns_clone=1",
		"user/max_user_namespaces=0":                     "user.max_user_namespaces=",
	} {
		name, value, _ := strings.Cut(setting, "=")
		if got := namespaceRemedy(func(asked string) string { return map[string]string{name: value}[asked] }); !strings.Contains(got, want) {
			t.Errorf("with %s, the remedy is %q", setting, got)
		}
	}
}
