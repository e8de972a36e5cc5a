package released

import (
	"context"
	"reflect"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
	"github.com/meshnode/meshnode/protocol"
)

func TestEachKindIsTranslated(t *testing.T) {
	files := []subprocess.File{{Name: "a"}}
	setup := command.Setup{Files: command.Files{Shipped: files, Owner: "ann"}, Slots: 2, Script: &command.Script{Saved: "/saved"}}
	for _, c := range []struct {
		program Program
		want    subprocess.Program
	}{
		{Program{Kind: protocol.Wasm, Module: "m", Files: files}, wasi.Module{Path: "m", Files: files, Seed: [32]byte{1}}},
		{Program{Kind: protocol.Exec, Command: "ls", Files: files}, command.Single{Setup: setup, Text: "ls"}},
		{Program{Kind: protocol.Exec, Errands: true, Files: files}, command.Batch{Setup: setup, Inline: []byte("x")}},
		{Program{Kind: protocol.Func}, nil},
	} {
		r := Run{Program: c.program, Seed: [32]byte{1}, Owner: "ann", Slots: 2, ScriptDir: "/saved", Batch: []byte("x")}
		if got := r.program(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v became %+v, want %+v", c.program, got, c.want)
		}
	}
}

func TestNilSetConfinesNothing(t *testing.T) {
	var s *Set
	want := Run{Program: Program{Kind: protocol.Exec, Command: "ls"}, Env: []string{"A=1"}}
	var got Run
	run := s.Guard(func(_ context.Context, r Run) (subprocess.Report, error) {
		got = r
		return subprocess.Report{}, nil
	}, tenant.Tenant{}, "/data")
	if _, err := run(t.Context(), want); err != nil || !reflect.DeepEqual(got, want) || s.CanSeal() {
		t.Errorf("the run became %+v, %v", got, err)
	}
}
