package submit

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

func TestNoticeTexts(t *testing.T) {
	unsent := []script.Unsent{{Path: "a\nb", Flags: []string{"--project"}}}
	for want, notice := range map[string]pipeline.Notice{
		`meshnode: a\nb`:          pipeline.Note("a\nb"),
		`meshnode: WARNING: a\nb`: pipeline.Problem("a\nb"),
		"meshnode: warning: a":    pipeline.FileWarning("a"),
		`no node is named "a"`:    pipeline.UnknownNode{Name: "a"},
		"(a, b, c, and 1 more)":   pipeline.NodesWithoutPlaces{Names: []string{"a", "b", "c", "d"}},
		`a service named "a"`:     pipeline.ServiceStays{Name: "a"},
		"keeps serving":           pipeline.VersionReplaced{Serving: true},
		"has no ready replica":    pipeline.VersionReplaced{},
		`have: a\nb` + "\nhint: before the script, add --project\n": pipeline.UnsentPaths{Paths: unsent},
	} {
		var got strings.Builder
		NoticePrinter(&got)(notice)
		if !strings.Contains(got.String(), want) {
			t.Errorf("got %q, want %q in it", got.String(), want)
		}
	}
}
