package protocol

import "slices"

// FileSetName names the file of a program that is a directory, whose entries the program gets instead.
const FileSetName = ".meshnode-files"

// binaryStub is the command that earlier releases see in place of a Binary program.
const binaryStub = `echo "this node runs an earlier release, and cannot run shipped programs: update it" >&2; exit 1`

// wireStages returns a copy of stages as they are signed. Earlier releases reject a manifest with
// an unknown partitioner or kind of program, but they must accept it: any node may have to
// coordinate any job. The copy therefore has only values that they know, and fields that they ignore.
func wireStages(stages []Stage) []Stage {
	stages = slices.Clone(stages)
	for i := range stages {
		s := &stages[i]
		if s.By == ByIndex {
			s.By, s.WireIndex = ByHash, true
		}
		s.Steps = slices.Clone(s.Steps)
		if s.Combine != nil {
			combine := *s.Combine
			s.Combine = &combine
		}
		for _, p := range s.Programs() {
			if p.Kind == Binary {
				p.Kind, p.Command = Exec, binaryStub
			}
		}
	}
	return stages
}

// restoreStages reverses wireStages in place.
func restoreStages(stages []Stage) {
	for i := range stages {
		s := &stages[i]
		if s.WireIndex {
			s.By, s.WireIndex = ByIndex, false
		}
		for _, p := range s.Programs() {
			if p.Kind == Exec && p.Platform != "" {
				p.Kind, p.Command = Binary, ""
			}
		}
	}
}
