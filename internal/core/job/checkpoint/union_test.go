package checkpoint

import (
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// partsOf parses the ranks' files in the directory "d", which are separated by "|". Each is NAME=DIGIT or NAME/.
// The digit is a file's content and its time.
func partsOf(text string) (parts []contents) {
	for files := range strings.SplitSeq(text, "|") {
		part := contents{common: tree{}, ownDir: "d"}
		for file := range strings.FieldsSeq(files) {
			name, content, isFile := strings.Cut(file, "=")
			f := shellcmd.File{Name: path.Join("d", name), Folder: !isFile}
			if isFile {
				f.Attrs = shellcmd.NewAttrs(0o600, time.Unix(int64(content[0]), 0))
			}
			part.common[f.Name] = fileset.Entry{File: f, Content: protocol.CID(content)}
		}
		parts = append(parts, part)
	}
	return parts
}

func TestUnion(t *testing.T) {
	for name, c := range map[string]struct {
		before, now, want string
		exchanged         bool
	}{
		"shards":              {now: "a=1|b=1|", want: "a=1 b=1|a=1 b=1|a=1 b=1"},
		"one name":            {now: "|a=1|a=2", want: "a=1|a=1|a=2"},
		"stale copies":        {before: "a=1|b=1", now: "a=2 b=1|a=1 b=2", want: "a=2 b=2|a=2 b=2"},
		"pruned":              {before: "s/ s/a=1|s/ s/b=1", now: "c=2|s/ s/a=1 s/b=1", want: "c=2|c=2"},
		"removed and written": {before: "a=1|", now: "|a=2", want: "a=2|a=2"},
		"own version stays":   {before: "a=1|a=2", now: "a=3|a=2", want: "a=3|a=2"},
		"file and directory":  {now: "a=1|a/ a/b=2", want: "a=1|a/ a/b=2"},
		"directory and file":  {now: "a/ a/b=2|a=1", want: "a/ a/b=2|a=1"},
		"exchanged":           {now: "a=2 b=1|a=1 b=2", want: "a=2 b=2|a=2 b=2", exchanged: true},
	} {
		merged := union(union(contents{}, partsOf(c.before), false), partsOf(c.now), c.exchanged)
		for rank, want := range partsOf(c.want) {
			if got := merged.view(rank); !maps.EqualFunc(got, want.common, sameContent) {
				t.Errorf("%s: rank %d gets %#v", name, rank, got)
			}
		}
	}
}
