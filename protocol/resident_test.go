package protocol

import (
	"reflect"
	"testing"
)

func TestEarlierReleasesCanReadResidentJobs(t *testing.T) {
	binary := Program{Kind: Binary, Module: link("exe"), Func: "f", Platform: "linux/amd64"}
	for name, change := range map[string]func(*Stage){
		"binary": func(s *Stage) { s.Steps[0], s.Combine = binary, &binary },
		"index": func(s *Stage) {
			s.Steps[0], s.Combine, s.By = Program{Kind: Exec, Command: "w", Resident: true}, nil, ByIndex
		},
	} {
		t.Run(name, func(t *testing.T) {
			key, _ := testKey(t, 1)
			m := testManifest()
			change(&m.Stages[0])
			m.Stages[1].By, m.Stages[1].Combine = m.Stages[0].By, m.Stages[0].Combine
			doc, err := SignManifest(m, key)
			if err != nil {
				t.Fatal(err)
			}
			got, err := OpenManifest(doc)
			if err != nil || !reflect.DeepEqual(got.Stages, m.Stages) {
				t.Fatalf("the manifest arrives as %+v, %v", got, err)
			}
			var signed Signed
			var wire Manifest
			if err := Decode(doc, &signed); err != nil {
				t.Fatal(err)
			}
			if err := Decode(signed.Body, &wire); err != nil {
				t.Fatal(err)
			}
			if err := wire.check(); err != nil || wire.HasBinary() || wire.Stages[0].By != ByHash {
				t.Errorf("an earlier release reads %+v, %v", wire.Stages[0], err)
			}
		})
	}
}
