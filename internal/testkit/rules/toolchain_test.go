package rules

import (
	"fmt"
	"go/build"
	"go/version"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// gatedPackage refuses the releases of Go that its authors have not tested. Pebble imports it.
const gatedPackage = "github.com/cockroachdb/swiss"

// adviceIn returns the value that a page recommends for a variable of the go command.
func adviceIn(t *testing.T, page, variable string) string {
	t.Helper()
	m := regexp.MustCompile("`export " + variable + "=([^` ]+)`").FindStringSubmatch(read(t, page))
	if m == nil {
		t.Fatalf("%s does not say how to set %s for a newer Go", page, variable)
	}
	return m[1]
}

// TestAdviceForNewerGoWorks tries what the pages say to do if a new release of Go does not compile the project.
func TestAdviceForNewerGoWorks(t *testing.T) {
	for _, page := range []string{"README.md", "docs/manual/embedding.md"} {
		checkToolchain(t, adviceIn(t, page, "GOTOOLCHAIN"))

		flags := adviceIn(t, page, "GOFLAGS")
		if out, err := buildAsNewerGo(flags); err != nil {
			t.Errorf("%s: GOFLAGS=%s does not help: %v\n%s", page, flags, err, out)
		}
	}
	if _, err := buildAsNewerGo("-tags="); err == nil {
		t.Errorf("%s accepts any release of Go now; remove the advice and this test", gatedPackage)
	}
}

// buildAsNewerGo builds gatedPackage with flags that end in a list of tags. Further tags stand in for future releases.
func buildAsNewerGo(flags string) ([]byte, error) {
	for minor := 28; minor < 50; minor++ {
		flags += fmt.Sprintf(",go1.%d", minor)
	}
	cmd := exec.Command("go", "build", gatedPackage)
	cmd.Env = append(os.Environ(), "GOFLAGS="+flags)
	return cmd.CombinedOutput()
}

// checkToolchain checks that go.mod and gatedPackage accept a toolchain, without downloading it.
func checkToolchain(t *testing.T, toolchain string) {
	t.Helper()
	required := "go" + regexp.MustCompile(`(?m)^go (\S+)`).FindStringSubmatch(read(t, "go.mod"))[1]
	if version.Compare(toolchain, required) < 0 {
		t.Fatalf("go.mod requires %s, so %s cannot build the project", required, toolchain)
	}

	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", gatedPackage).Output()
	if err != nil {
		t.Fatalf("finding %s: %v", gatedPackage, err)
	}
	release := build.Default
	release.ReleaseTags = nil
	for minor := 1; version.Compare(fmt.Sprint("go1.", minor), toolchain) <= 0; minor++ {
		release.ReleaseTags = append(release.ReleaseTags, fmt.Sprint("go1.", minor))
	}
	if ok, err := release.MatchFile(strings.TrimSpace(string(dir)), "runtime_go1.20.go"); !ok {
		t.Errorf("%s excludes %s: %v", gatedPackage, toolchain, err)
	}
}
