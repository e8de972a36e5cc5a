package ranks

import (
	"bufio"
	"bytes"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// returnedBy returns the files of a rank. Each is NAME=CONTENT, NAME/ or -NAME. The prefix ~ marks an untouched input,
// and ! one that was edited without a change of its size and time.
func returnedBy(t *testing.T, rank int, entries string) *returned {
	r := &returned{rank: rank, content: spool{dir: t.TempDir()}}
	t.Cleanup(r.content.close)
	for entry := range strings.FieldsSeq(entries) {
		name, content, _ := strings.Cut(entry, "=")
		kept, added, _ := strings.Cut(content, "+")
		content = kept + added
		f := shellcmd.File{
			Name: strings.Trim(name, "~!-/"), Size: int64(len(content)), Attrs: shellcmd.NewAttrs(0o644, time.Unix(1, 0)),
			Folder: strings.HasSuffix(name, "/"), Removed: name[0] == '-', Edited: name[0] == '!', Added: int64(len(added)),
		}
		if name[0] == '~' || name[0] == '!' {
			f.Was = f.Version()
		}
		if err := shellcmd.CreateFunc(r.create).Copy(f, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func TestMergeFiles(t *testing.T) {
	type files = map[string]string
	for name, c := range map[string]struct {
		first, second string
		want          files
		remarks       int
	}{
		"identical":            {"d/ d/a=1 e=", "d/ d/a=1 d/b=2 e=", files{"d": "/", "d/a": "1", "d/b": "2", "e": ""}, 0},
		"different":            {"a=1", "a=2", files{"a": "1", "meshnode-rank-1/a": "2"}, 1},
		"changed by one":       {"~a=1", "a=2", files{"a": "2"}, 0},
		"untouched by both":    {"~a=1", "~a=1", files{"a": "1"}, 0},
		"changed in secret":    {"~a=1", "~a=2", files{"a": "1", "meshnode-rank-1/a": "2"}, 1},
		"edited by one":        {"~a=1", "!a=2", files{"a": "2"}, 0},
		"edited and changed":   {"a=33", "!a=2", files{"a": "33", "meshnode-rank-1/a": "2"}, 1},
		"edited and removed":   {"-a", "!a=2", files{"a": "2"}, 1},
		"removed by one":       {"~d/ ~d/a=1", "-d/a -d", files{"d": "-", "d/a": "-"}, 0},
		"removed and changed":  {"-a", "a=2", files{"a": "2"}, 1},
		"removed and added to": {"-d/a -d", "~d/ ~d/a=1 d/b=2", files{"d": "/", "d/a": "-", "d/b": "2"}, 0},
		"file and directory":   {"a=1", "a/ a/b=2", files{"a": "1", "meshnode-rank-1/a": "/", "meshnode-rank-1/a/b": "2"}, 1},
		"directory and file":   {"a/b=1", "a=2", files{"a/b": "1", "meshnode-rank-1/a": "2"}, 1},
		"no name is left":      {"a=1 meshnode-rank-1/a=3", "a=2", files{"a": "1", "meshnode-rank-1/a": "3"}, 1},
	} {
		merged := mergeFiles([]*returned{returnedBy(t, 0, c.first), returnedBy(t, 1, c.second)})
		got := reported(t, merged)
		remarks := len(merged.conflicts) + len(merged.revived) + len(merged.homeless)
		if !maps.Equal(got, c.want) || remarks != c.remarks {
			t.Errorf("%s: got %q with %d remarks", name, got, remarks)
		}
	}
}

func TestAppendsAreJoined(t *testing.T) {
	type files = map[string]string
	for name, c := range map[string]struct {
		ranks string // separated by "|"; what follows "+" was appended
		want  files
		fails bool
	}{
		"to an input":       {"a=0+1|~a=0|a=0+22|a=0+1", files{"a": "01221"}, false},
		"to a new file":     {"a=+1|a=+2", files{"a": "12"}, false},
		"selected twice":    {"a=0+1 a=0+1|a=0+2 a=0+2", files{"a": "012"}, false},
		"equal":             {"a=0+1|a=0+1", files{"a": "01"}, false},
		"one has rewritten": {"a=0+1|a=02", files{"a": "01", "meshnode-rank-1/a": "02"}, true},
		"one has created":   {"a=1|a=+2", files{"a": "1", "meshnode-rank-1/a": "2"}, true},
		"one has removed":   {"a=0+1|-a|a=0+2", files{"a": "01", "meshnode-rank-2/a": "02"}, true},
		"in the checkpoint": {"state=0+1|state=0+2", files{"state": "01", "meshnode-rank-1/state": "02"}, true},
	} {
		var ranks []*returned
		for rank, entries := range strings.Split(c.ranks, "|") {
			ranks = append(ranks, returnedBy(t, rank, entries))
		}
		joinAppends(ranks, func(name string) bool { return name == "state" })
		merged := mergeFiles(ranks)
		if got := reported(t, merged); !maps.Equal(got, c.want) || (len(merged.conflicts) > 0) != c.fails {
			t.Errorf("%s: got %q with the conflicts %q", name, got, merged.conflicts)
		}
	}
}

// reported returns the files that a report of merged has.
func reported(t *testing.T, merged *mergedFiles) map[string]string {
	var report bytes.Buffer
	w := shellcmd.NewReportWriter(&report)
	if err := merged.write(w); err != nil || w.End(&shellcmd.Outcome{}) != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	if _, err := shellcmd.ReadReport(bufio.NewReader(&report), shellcmd.Sink{File: collectInto(got)}); err != nil {
		t.Fatal(err)
	}
	return got
}

func TestEarlierStatesOfLogsAreDropped(t *testing.T) {
	ranks := []*returned{returnedBy(t, 0, "out=ab data=ab"), returnedBy(t, 1, "out= data=a"), returnedBy(t, 2, "out=a"), returnedBy(t, 3, "out=b")}
	dropLogCopies(ranks, "work/out", "")
	if got := strings.Join(mergeFiles(ranks).conflicts, " "); got != "meshnode-rank-1/data meshnode-rank-3/out" {
		t.Errorf("the conflicts are %q", got)
	}
}

func TestRestoredCopiesYieldToChanges(t *testing.T) {
	restored := map[string]shellcmd.File{}
	for _, v := range returnedBy(t, 0, "kept=1 shard0=1 shard1=1 old/ old/a=1").versions {
		restored[v.Name] = v.File
	}
	ranks := []*returned{returnedBy(t, 0, "kept=1 shard0=22 shard1=1"), returnedBy(t, 1, "kept=1 shard0=1 shard1=22 old/ old/a=1")}
	dropStaleCopies(ranks, restored)
	sizes := map[string]int64{}
	for name, v := range mergeFiles(ranks).files {
		sizes[name] = v.Size
	}
	if want := map[string]int64{"kept": 1, "shard0": 2, "shard1": 2}; !maps.Equal(sizes, want) {
		t.Errorf("got files of the sizes %v, want %v", sizes, want)
	}
}

func TestSplitPattern(t *testing.T) {
	e := &shellcmd.Command{Dir: "p", Checkpoint: "ckpt", Patterns: true, Returns: []string{"p/**"}, ReturnAs: []string{"**"}}
	e.Named.Gathers = []string{"p/ckpt/*", "p/in/*", "p/own/*", "p/same/*", "p/parts/*"}
	a := &attempt{command: e}
	files := mergeFiles([]*returned{
		returnedBy(t, 0, "merged=0 parts/0=0 ckpt/0=0 same/a=1 ~in/a=1"),
		returnedBy(t, 1, "own/ own/1=1 parts/1=1 ckpt/1=1 same/a=1 ~in/a=1 in/b=1"),
	})
	if got := a.splitPattern(files); got != "parts/*" {
		t.Errorf("got %q", got)
	}
}
