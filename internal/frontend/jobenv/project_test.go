package jobenv

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestWithheldVariableOfScriptIsAnError(t *testing.T) {
	var spec api.JobSpec
	report := Inherit(&spec, `pad "$PAD_TOKEN" "$LR"`, Export{ProjectAll: true}, []string{"PAD_TOKEN=x", "HF_TOKEN=y", "LR=1"})
	if err := report.Err(); err == nil || !strings.Contains(err.Error(), "uses $PAD_TOKEN, and") {
		t.Errorf("the error is %v", err)
	}
	if got := strings.Join(append(spec.SealedEnv, spec.Env...), " "); got != "LR=1" {
		t.Errorf("the job has the variables %q", got)
	}
}
