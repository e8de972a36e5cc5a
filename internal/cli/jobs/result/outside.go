package result

import (
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// maxOutside bounds the files that a note lists.
const maxOutside = 10

// outsideFiles has the submitter's paths of the returned files whose names do not show them, such as those
// outside a project. The keys are those names. A worker chooses the paths, so they are only shown.
type outsideFiles map[string]string

func (o *outsideFiles) add(f shellcmd.File) {
	if f.Outside == "" || f.Folder {
		return
	}
	if *o == nil {
		*o = outsideFiles{}
	}
	(*o)[f.Name] = f.Outside
}

// print says where below dir the files are, and where they belong. It lists many files by their directories.
func (o outsideFiles) print(w io.Writer, dir string) {
	maps.DeleteFunc(o, func(name, home string) bool {
		here, _ := filepath.Abs(filepath.Join(dir, name)) // "" differs
		return here == home
	})
	if len(o) == 0 {
		return
	}
	dir = strings.TrimRight(location.Redact(dir), "/")
	fmt.Fprintf(w, "meshnode: note: --files writes only below %s/, so the job's own paths differ for %s:\n",
		termtext.Printable(dir), quantity.Count(len(o), "file"))
	shown := o
	if len(o) > maxOutside {
		shown = outsideFiles{}
		for name, home := range o {
			shown[path.Dir(name)+"/"] = path.Dir(home) + "/"
		}
	}
	names := slices.Sorted(maps.Keys(shown))
	for _, name := range names[:min(len(names), maxOutside)] {
		fmt.Fprintf(w, "  %s belongs at %s\n", termtext.Printable(dir+"/"+name), termtext.Printable(shown[name]))
	}
	if len(names) > maxOutside {
		fmt.Fprintf(w, "  and %d more\n", len(names)-maxOutside)
	}
}
