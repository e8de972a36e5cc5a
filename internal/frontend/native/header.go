// Package native finds the compiled programs that a job sends and calls, and the workers that can run them.
package native

import (
	"debug/elf"
	"debug/macho"
	"io"
	"os"
	"strings"
)

// Platform is a system and a processor, by Go's names. An empty Arch stands for all processors of the system.
type Platform struct{ OS, Arch string }

func (p Platform) String() string { return strings.TrimSuffix(p.OS+"/"+p.Arch, "/") }

// labels returns those of the nodes of the platform.
func (p Platform) labels() []string {
	if p.Arch == "" {
		return []string{osLabel + p.OS}
	}
	return []string{osLabel + p.OS, archLabel + p.Arch}
}

const (
	osLabel   = "os="
	archLabel = "arch="
)

var (
	elfArchs = map[elf.Machine]string{
		elf.EM_X86_64: "amd64", elf.EM_386: "386", elf.EM_AARCH64: "arm64", elf.EM_ARM: "arm",
		elf.EM_RISCV: "riscv64", elf.EM_PPC64: "ppc64le", elf.EM_S390: "s390x", elf.EM_LOONGARCH: "loong64",
	}
	machoArchs = map[macho.Cpu]string{macho.CpuAmd64: "amd64", macho.CpuArm64: "arm64"}
)

// Program is a compiled program.
type Program struct {
	Name     string // as the job calls it
	Platform Platform
	Glibc    int  // see neededGlibc
	Alone    bool // the job has no other command, so it can neither rebuild it nor do without it
}

// readHeader describes a local file, if it is a program for a known platform.
func readHeader(local string) (p Program, ok bool) {
	if info, err := os.Stat(local); err != nil || !info.Mode().IsRegular() { // opening a named pipe would block
		return p, false
	}
	f, err := os.Open(local)
	if err != nil {
		return p, false // the upload reports it
	}
	defer f.Close()
	return parseHeader(f)
}

func parseHeader(r io.ReaderAt) (p Program, ok bool) {
	if f, err := elf.NewFile(r); err == nil {
		p.Platform = Platform{"linux", elfArchs[f.Machine]}
		p.Glibc = neededGlibc(f)
		isLinux := f.OSABI == elf.ELFOSABI_NONE || f.OSABI == elf.ELFOSABI_LINUX
		return p, isLinux && p.Platform.Arch != ""
	}
	if f, err := macho.NewFile(r); err == nil {
		p.Platform = Platform{"darwin", machoArchs[f.Cpu]}
		return p, true
	}
	if _, err := macho.NewFatFile(r); err == nil {
		p.Platform = Platform{OS: "darwin"}
		return p, true
	}
	return p, false
}
