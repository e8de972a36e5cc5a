package submit

import (
	"context"
	"fmt"
	"os"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// storeBinary returns the program that calls a function of an executable. It stores the executable
// once, although each stage calls it with other arguments.
func (b *builder) storeBinary(ctx context.Context, spec *api.ProgramSpec) (*protocol.Program, error) {
	p := &protocol.Program{Kind: protocol.Binary, Func: spec.Func, Args: []byte(spec.Args), Platform: spec.Platform}
	if p.Module = b.binaries[spec.Path]; p.Module.Defined() {
		return p, nil
	}
	if info, err := os.Stat(spec.Path); err != nil {
		return nil, fmt.Errorf("%w: the program's executable: %w", api.ErrInput, err)
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%w: the program's executable %s is not a file", api.ErrInput, spec.Path)
	}
	imported, err := b.Import(ctx, b.hold, spec.Path, b.progress)
	p.Module, b.binaries[spec.Path] = imported.Root, imported.Root
	return p, err
}
