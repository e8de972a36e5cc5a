package provision

import (
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
)

// program is the binary to copy.
type program struct {
	file     *os.File
	size     int64
	sum      string // SHA-256, in hexadecimal
	os, arch string // as GOOS and GOARCH
}

// openProgram opens the binary at path, or this program if path is empty.
func openProgram(path string) (p *program, err error) {
	if path == "" {
		if path, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}
	}
	p = &program{}
	if p.file, err = os.Open(path); err != nil {
		return nil, err
	}
	hash := sha256.New()
	info, err := buildinfo.Read(p.file)
	if err == nil {
		p.size, err = io.Copy(hash, p.file)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s is not a build of meshnode: %w", path, err), p.file.Close())
	}
	p.sum = fmt.Sprintf("%x", hash.Sum(nil))
	for _, s := range info.Settings {
		switch s.Key {
		case "GOOS":
			p.os = s.Value
		case "GOARCH":
			p.arch = s.Value
		}
	}
	return p, nil
}

// architectures maps the output of uname -m to GOARCH, where they differ.
var architectures = map[string]string{
	"x86_64": "amd64", "aarch64": "arm64", "armv6l": "arm", "armv7l": "arm", "armv8l": "arm", "i386": "386", "i686": "386",
}

// runsOn returns an error unless the program was built for a machine whose uname -sm prints uname.
func (p *program) runsOn(machine, uname string) error {
	system, arch, _ := strings.Cut(strings.ToLower(uname), " ")
	if known, ok := architectures[arch]; ok {
		arch = known
	}
	switch {
	case system != "linux" && system != "darwin":
		return fmt.Errorf("%s runs %q, and meshnode needs Linux or macOS", machine, uname)
	case system != p.os || arch != p.arch:
		return cause.WithHint(fmt.Errorf("%s is %s/%s, but %s was built for %s/%s", machine, system, arch, p.file.Name(), p.os, p.arch),
			fmt.Sprintf("build one in a clone with: CGO_ENABLED=0 GOOS=%s GOARCH=%s go build -ldflags='-s -w' "+
				"-o meshnode-%[2]s ./cmd/meshnode; then add --binary meshnode-%[2]s", system, arch))
	}
	return nil
}
