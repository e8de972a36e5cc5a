package bundle

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// reftable returns a table of version 1 with the given blocks.
func reftable(refs, logs string) string {
	header := "REFT\x01" + strings.Repeat("\x00", 19)
	footer := append([]byte(header), make([]byte, 40)...)
	if refs != "" && logs != "" {
		binary.BigEndian.PutUint64(footer[48:], uint64(len(header+refs)))
	}
	return header + refs + logs + string(binary.BigEndian.AppendUint32(footer, crc32.ChecksumIEEE(footer)))
}

func TestReftablesLoseTheirLogs(t *testing.T) {
	top := enterProject(t)
	for table, want := range map[string]string{
		reftable("refs", "gSECRET"): reftable("refs", ""),
		reftable("", "gSECRET"):     reftable("", ""),
		reftable("refs", ""):        reftable("refs", ""),
		"REFT\x03SECRET":            "",
	} {
		writeFiles(t, 0o644, map[string]string{".git/reftable/1.ref": table, ".git/reftable/2.temp": "SECRET"})
		var stored memory
		b, err := New(&stored, &Rules{Dir: top + "/project", Project: true, ProjectAll: true}, nil, nil)
		if err == nil {
			_, err = b.Pack(&shellcmd.Command{}, &Layout{}, nil)
		}
		if (err != nil) != (want == "") {
			t.Errorf("%q: got %v", table, err)
		}
		if got := stored.String(); strings.Contains(got, "SECRET") || !strings.Contains(got, want) {
			t.Errorf("%q: stored %q", table, got)
		}
	}
}
