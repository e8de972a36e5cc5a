package jobfile

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/protocol"
)

// ProgramForms describes the valid forms of a program, for error messages.
const ProgramForms = "a program is x.wasm, x.go (compiled here), exec:COMMAND ARGS, or func:NAME"

// Program parses the specification of a program.
func Program(text string) (api.ProgramSpec, error) {
	scheme, rest, _ := strings.Cut(text, ":")
	rest = strings.TrimSpace(rest)
	switch {
	case scheme == "exec" && rest != "":
		return api.ProgramSpec{Kind: protocol.Exec, Command: rest}, nil
	case scheme == "func" && rest != "":
		return api.ProgramSpec{Kind: protocol.Func, Func: rest}, nil
	case scheme == "exec" || scheme == "func":
		return api.ProgramSpec{}, fmt.Errorf("the program %q names nothing after the colon", text)
	case strings.HasSuffix(text, ".wasm") || strings.HasSuffix(text, ".go"):
		return api.ProgramSpec{Kind: protocol.Wasm, Path: text}, nil
	}
	return api.ProgramSpec{}, fmt.Errorf("%q is not a program", text)
}

// program parses a program, and checks that its file exists.
func (r *reader) program(n *yaml.Node, what string) (p api.ProgramSpec) {
	text, ok := r.text(n, what)
	if !ok {
		return p
	}
	p, err := Program(text)
	if err != nil {
		r.fail(n, "%s: %v; %s", what, err, ProgramForms)
		return p
	}
	if p.Path == "" {
		return p
	}
	if err := location.Check(p.Path); err != nil {
		r.fail(n, "%s: %v", what, err)
		return p
	}
	p.Path = r.path(p.Path)
	if _, err := r.disk.Size(p.Path); err != nil {
		r.fail(n, "%s: %s does not exist", what, p.Path)
	}
	return p
}
