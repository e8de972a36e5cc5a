package protocol

// FileSetName names the file of a program that is a directory, whose entries the program gets instead.
const FileSetName = ".meshnode-files"

// restoreStages undoes in place how releases up to 0.6.0 signed their stages. They wrote ByIndex as ByHash with
// WireIndex, and a Binary program as a failing command with a Platform.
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
