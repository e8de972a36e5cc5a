package protocol

import (
	"reflect"
	"testing"
)

func TestStagesOfReleasedJobsAreRestored(t *testing.T) {
	_, submitter := testKey(t, 1)
	binary := Program{Kind: Binary, Module: link("exe"), Func: "f", Platform: "linux/amd64"}
	stub := binary
	stub.Kind, stub.Command = Exec, "exit 1"
	resident := Program{Kind: Exec, Command: "w", Resident: true}
	for name, c := range map[string]struct{ current, released Stage }{
		"binary": {
			Stage{Steps: []Program{binary}, Combine: &binary, By: ByHash},
			Stage{Steps: []Program{stub}, Combine: &stub, By: ByHash},
		},
		"index": {
			Stage{Steps: []Program{resident}, By: ByIndex},
			Stage{Steps: []Program{resident}, By: ByHash, WireIndex: true},
		},
	} {
		for _, stage := range []Stage{c.current, c.released} {
			m, err := readManifest(Encode(Manifest{Version: ManifestVersion, Submitter: submitter, Stages: []Stage{stage}}))
			if err != nil || !reflect.DeepEqual(m.Stages, []Stage{c.current}) {
				t.Errorf("%s: the stages arrive as %+v, %v", name, m.Stages, err)
			}
		}
	}
}
