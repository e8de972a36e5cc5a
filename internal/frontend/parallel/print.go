package parallel

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"path/filepath"
	"strconv"
	"strings"
)

// Tagged writes lines with a tag and a tab before each.
type Tagged struct {
	W    io.Writer
	Tag  string
	part bool // of a line is written
	buf  []byte
}

// Write implements io.Writer. W gets in one piece what comes in one.
func (t *Tagged) Write(b []byte) (int, error) {
	t.buf = t.buf[:0]
	for line := range bytes.Lines(b) {
		if !t.part {
			t.buf = append(append(t.buf, t.Tag...), '\t')
		}
		t.buf = append(t.buf, line...)
		t.part = line[len(line)-1] != '\n'
	}
	if _, err := t.W.Write(t.buf); err != nil {
		return 0, err
	}
	return len(b), nil
}

// ResultFiles are where the results of a job go: below dir, in a folder named
// after its arguments, 1/FIRST/2/SECOND, or after its number where it has none. Where
// dir has replacement strings, it is that folder if it ends in a slash, else the
// file of standard output, beside which the others lie.
func ResultFiles(dir *Template, j *Job) (stdout, stderr, seq string) {
	name := dir.Render(j, false)
	switch {
	case !dir.Uses():
		parts := []string{name}
		for i, arg := range j.Args {
			parts = append(parts, strconv.Itoa(i+1), fileName(arg))
		}
		if len(j.Args) == 0 {
			parts = append(parts, strconv.Itoa(j.Seq))
		}
		name = filepath.Join(parts...)
	case !strings.HasSuffix(name, "/"):
		return name, name + ".err", name + ".seq"
	}
	return filepath.Join(name, "stdout"), filepath.Join(name, "stderr"), filepath.Join(name, "seq")
}

// maxFileName is what file systems take.
const maxFileName = 255

// cutMark is how many bytes of a hash stand for the end of a name that is too long.
const cutMark = 8

// argumentToName replaces what cannot stand in the name of a file.
var argumentToName = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\x00", `\0`, "/", `\_`)

// fileName is an argument as the name of a folder.
func fileName(arg string) string {
	name := argumentToName.Replace(arg)
	switch name {
	case "":
		return `\z` // GNU parallel leaves the folder out, and two jobs may share one then
	case ".", "..":
		return `\` + name
	}
	if len(name) <= maxFileName {
		return name
	}
	// What is cut off still tells two arguments apart.
	sum := sha256.Sum256([]byte(name))
	return name[:maxFileName-2*cutMark-1] + "~" + hex.EncodeToString(sum[:cutMark])
}
