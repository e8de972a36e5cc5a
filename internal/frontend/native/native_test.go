package native

import (
	"debug/elf"
	"debug/macho"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/protocol"
)

var (
	pc    = Platform{"linux", "amd64"}
	board = Platform{"linux", "arm64"}
	mac   = Platform{"darwin", "arm64"}
)

func write(t *testing.T, name string, content any) {
	t.Helper()
	data, err := binary.Append(nil, binary.LittleEndian, content)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(name), 0o755)
	}
	if err == nil {
		err = os.WriteFile(name, data, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func elfHeader(machine elf.Machine) elf.Header64 {
	return elf.Header64{Ident: [16]byte{0x7f, 'E', 'L', 'F', 2, 1, 1}, Version: 1, Machine: uint16(machine)}
}

func TestFind(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "tool", elfHeader(elf.EM_AARCH64))
	write(t, "build/sim", elfHeader(elf.EM_X86_64))
	write(t, "apple", [8]uint32{macho.Magic64, uint32(macho.CpuArm64)})
	write(t, "cut", []byte("\x7fELF"))
	write(t, "run.sh", []byte("#!/bin/sh\ncd build\nsrun -n 2 ./sim\n"))
	write(t, ".gitignore", []byte("build\n"))

	for _, c := range []struct {
		job  Job
		want []Program
	}{
		{Job{Code: "./tool {}", Files: []string{"tool"}}, []Program{{Name: "./tool", Platform: board, Alone: true}}},
		{Job{Code: "make && ./apple; ./apple", Project: true}, []Program{{Name: "./apple", Platform: mac}}},
		{Job{Code: "./run.sh", Project: true, ProjectAll: true}, []Program{{Name: "./sim", Platform: pc}}},
		{Job{Code: "./run.sh", Files: []string{"bu*"}}, []Program{{Name: "./sim", Platform: pc}}},
		{Job{Code: "./sim", Files: []string{"build/sim"}, Flat: true}, []Program{{Name: "./sim", Platform: pc, Alone: true}}},
		{Job{Code: "./run.sh", Project: true}, nil},
		{Job{Code: "./tool"}, nil},
		{Job{Code: "./tool || true", Project: true}, []Program{{Name: "./tool", Platform: board}}},
		{Job{Code: "env A=b/c mpirun -n $N ./tool", Project: true}, []Program{{Name: "./tool", Platform: board, Alone: true}}},
		{Job{Code: "f() { ./tool; }; make; f", Project: true}, []Program{{Name: "./tool", Platform: board}}},
		{Job{Code: "timeout 1m cc -o ./tool a.c", Project: true}, nil},
		{Job{Code: "objdump -d ./tool; /bin/sh; ./cut; ./build; ./none; env", Project: true}, nil},
	} {
		if got := Find(c.job); !slices.Equal(got, c.want) {
			t.Errorf("%+v has the programs %+v, want %+v", c.job, got, c.want)
		}
	}
}

func TestPlace(t *testing.T) {
	alone := func(p Platform) []Program { return []Program{{Name: "./tool", Platform: p, Alone: true}} }
	for name, c := range map[string]struct {
		programs         []Program
		required         string
		workers          []Platform
		labels           string
		warning, refusal string
	}{
		"like nodes":                   {programs: alone(pc), workers: []Platform{pc}, labels: "os=linux arch=amd64"},
		"a required system":            {programs: alone(pc), required: "os=linux", workers: []Platform{pc}, labels: "arch=amd64"},
		"a mixed mesh":                 {programs: alone(board), workers: []Platform{mac, board}, labels: "os=linux arch=arm64", warning: "darwin/arm64"},
		"no such node":                 {programs: alone(mac), workers: []Platform{pc, board, pc}, refusal: "have linux/amd64 and linux/arm64"},
		"no worker yet":                {programs: alone(mac), labels: "os=darwin arch=arm64"},
		"an unknown node":              {programs: alone(mac), workers: []Platform{pc, {}}, labels: "os=darwin arch=arm64", warning: "linux/amd64"},
		"a stale build, and no worker": {programs: []Program{{Platform: mac}}},
		"the owner's label":            {programs: alone(pc), required: "arch=ampere", workers: []Platform{pc}, labels: "os=linux arch=amd64"},
		"emulation":                    {programs: alone(board), required: "arch=amd64", workers: []Platform{pc}},
		"32 bits":                      {programs: alone(Platform{"linux", "386"}), workers: []Platform{pc}, labels: "os=linux arch=amd64"},
		"a universal program":          {programs: alone(Platform{OS: "darwin"}), workers: []Platform{mac}, labels: "os=darwin"},
		"a stale build":                {programs: []Program{{Platform: mac}}, workers: []Platform{pc}, warning: "rebuilds"},
		"a build for each":             {programs: []Program{{Platform: mac}, {Platform: pc}}, workers: []Platform{pc, mac}},
	} {
		t.Run(name, func(t *testing.T) {
			var workers []Worker
			for _, p := range c.workers {
				var w Worker
				if p.OS != "" {
					w.Labels = p.labels()
				}
				workers = append(workers, w)
			}
			placed, err := Place(c.programs, strings.Fields(c.required), workers)
			refusal := ""
			if err != nil {
				refusal = err.Error()
			}
			says := func(text, part string) bool { return (text == "") == (part == "") && strings.Contains(text, part) }
			if strings.Join(placed.Labels, " ") != c.labels || !says(strings.Join(placed.Warnings, "\n"), c.warning) || !says(refusal, c.refusal) {
				t.Errorf("got %+v and the error %v", placed, err)
			}
		})
	}
}

func TestOldGlibc(t *testing.T) {
	programs := []Program{{Name: "./tool", Platform: pc, Glibc: minorAfter("GLIBC_", "GLIBC_2.34.1"), Alone: true}}
	with := func(libc string) Worker { return Worker{libc, libc, append(pc.labels(), envspec.LibcLabel+libc)} }
	old := with("glibc-2.9")

	if _, err := Place(programs, nil, []Worker{old}); err == nil || !strings.Contains(err.Error(), "needs glibc 2.34") {
		t.Errorf("with only an old node, got the error %v", err)
	}
	if placed, err := Place(programs, []string{protocol.LabelImages}, []Worker{old}); err != nil || len(placed.Warnings) > 0 {
		t.Errorf("in an image, got %+v and the error %v", placed, err)
	}
	placed, err := Place(programs, nil, []Worker{old, with("glibc-2.34"), with("unknown")})
	if err != nil || len(placed.Warnings) != 1 || !strings.Contains(placed.Warnings[0], `node "glibc-2.9" has 2.9;`) {
		t.Errorf("with several nodes, got %+v and the error %v", placed, err)
	}
	if !slices.Equal(placed.Nodes, []string{"glibc-2.34", "unknown"}) {
		t.Errorf("the job may use the nodes %q", placed.Nodes)
	}
}
