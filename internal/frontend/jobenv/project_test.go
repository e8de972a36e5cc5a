package jobenv

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestWithheldVariableOfScriptIsProblem(t *testing.T) {
	var spec api.JobSpec
	report := Inherit(&spec, `pad "$PAD_TOKEN" "$LR"`, Export{ProjectAll: true}, []string{"PAD_TOKEN=x", "HF_TOKEN=y", "LR=1"})
	if len(report.Problems) != 1 || !strings.Contains(report.Problems[0], "secret set PAD_TOKEN and add --secret PAD_TOKEN") {
		t.Errorf("the problems are %q", report.Problems)
	}
	if got := strings.Join(report.Flags, " "); got != "--secret PAD_TOKEN" {
		t.Errorf("the flags are %q", got)
	}
	if got := strings.Join(append(spec.SealedEnv, spec.Env...), " "); got != "LR=1" {
		t.Errorf("the job has the variables %q", got)
	}
}
