package node

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/storage"
)

// portableSlots replaces the number of slots of the mesh for a stage with PortableSplits. Changing
// it changes the results of seeded samples.
const portableSlots = 16

// cutOf returns how the inputs of a stage are divided into splits.
func (c *capture) cutOf(s *StageSpec) storage.Cut {
	cut := storage.Cut{
		Size: positive(s.Split, max(0, c.spec.Split)), Slots: c.slots, Record: s.Record, Sample: s.Sample,
		Packed: s.AsTheyAre, Apart: s.Apart, Steady: c.spec.Policy.Memo, SkipHidden: s.SkipHidden,
		Text: s.Text, TextOnly: s.TextOnly, Quoted: s.CSV, ZeroTerminated: s.ZeroTerminated,
	}
	if s.PortableSplits {
		cut.Slots = portableSlots
	}
	return cut
}

// inputsOf returns the inputs of a stage, with paths of the shared tree expanded to files.
func (c *capture) inputsOf(ctx context.Context, s *StageSpec) ([]string, error) {
	if !s.SkipHidden {
		return c.expand(ctx, s.Inputs)
	}
	var all []string
	for _, input := range s.Inputs {
		names, err := c.expand(ctx, []string{input})
		if err != nil {
			return nil, err
		}
		if pattern, inTree := strings.CutPrefix(input, TreePrefix); inTree {
			names = slices.DeleteFunc(names, func(name string) bool {
				return hiddenBelow(pattern, strings.TrimPrefix(name, TreePrefix))
			})
		}
		all = append(all, names...)
	}
	return all, nil
}

// hiddenBelow reports whether a file that a pattern of the shared tree selected is hidden. Path
// elements that the pattern itself spells with a leading dot or underscore do not count.
func hiddenBelow(pattern, file string) bool {
	named := strings.Split(path.Clean(pattern), "/")
	for element := range strings.SplitSeq(file, "/") {
		if storage.IsHidden(element) && !slices.ContainsFunc(named, func(name string) bool {
			matches, _ := path.Match(name, element) // a malformed pattern can only match literally
			return storage.IsHidden(name) && (matches || name == element)
		}) {
			return true
		}
	}
	return false
}
