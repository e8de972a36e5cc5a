package provision

import (
	"os"
	"testing"
)

func TestRunsOn(t *testing.T) {
	p := &program{file: os.Stdin, os: "linux", arch: "arm64"}
	for uname, want := range map[string]bool{
		"Linux aarch64": true, "Linux x86_64": false, "Linux armv7l": false, "Darwin arm64": false, "MINGW64_NT-10.0 x86_64": false, "": false,
	} {
		if err := p.runsOn("box", uname); (err == nil) != want {
			t.Errorf("%q: got %v", uname, err)
		}
	}
}
