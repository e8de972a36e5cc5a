package sent

import (
	"testing"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

func TestIsProject(t *testing.T) {
	for name, tt := range map[string]struct {
		places []shellcmd.Place
		want   bool
	}{
		"plain script": {nil, false},
		"project":      {[]shellcmd.Place{{Name: ".", Path: "/lab"}}, true},
		"Slurm script": {[]shellcmd.Place{{Name: ".", Path: "/lab", Own: new(shellcmd.Origin)}}, false},
	} {
		task := NewTask(nil)
		task.command = &shellcmd.Command{Places: tt.places}
		if got, err := task.IsProject(); got != tt.want || err != nil {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
	}
}
