package parallel

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func id(letter string) string { return strings.Repeat(letter, 32) }

func writeLog(t *testing.T, path string, resume bool, entries ...Entry) {
	t.Helper()
	l, err := OpenLog(path, resume)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for i := range entries {
		if err := l.Write(&entries[i]); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLogColumns checks that a log has GNU parallel's columns and one more.
func TestLogColumns(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	writeLog(t, path, false, Entry{Seq: 3, Host: "beta", Started: time.Unix(1795727699, 529_000_000), Took: 6 * time.Millisecond, Send: 1,
		Receive: 10, Exit: 2, Signal: 0, Command: "echo 'a\tb\nc'", Identity: id("a")})
	got, err := os.ReadFile(path)
	want := heading + "\n3\tbeta\t1795727699.529\t     0.006\t1\t10\t2\t0\techo 'a\tb\x00c'\teach:" + id("a") + "\n"
	if err != nil || string(got) != want {
		t.Errorf("wrote %q, %v; want %q", got, err, want)
	}
	l, err := OpenLog(path, true)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if e := l.past[id("a")][3]; e.Command != "echo 'a\tb\nc'" || e.Exit != 2 || e.Host != "beta" {
		t.Errorf("read %+v", e)
	}
}

// TestDone checks that jobs are matched by content, regardless of position, and as many times as
// they were logged.
func TestDone(t *testing.T) {
	entry := func(seq int, letter string, exit int) Entry {
		return Entry{Seq: seq, Host: "x", Exit: exit, Command: "c", Identity: id(letter)}
	}
	for name, c := range map[string]struct {
		log   []Entry
		jobs  string
		again bool
		want  string
		once  bool
	}{
		"nothing":                           {nil, "ab", false, "nn", false},
		"one of two":                        {[]Entry{entry(2, "b", 0)}, "ab", false, "ny", false},
		"a failed one is done":              {[]Entry{entry(1, "a", 3)}, "a", false, "y", false},
		"a failed one runs again":           {[]Entry{entry(1, "a", 3), entry(2, "b", 0)}, "ab", true, "ny", false},
		"it went well later":                {[]Entry{entry(1, "a", 3), entry(1, "a", 0)}, "a", true, "y", false},
		"it failed later":                   {[]Entry{entry(1, "a", 0), entry(1, "a", 3)}, "a", true, "n", false},
		"another command":                   {[]Entry{entry(1, "a", 0)}, "b", false, "n", false},
		"in another order":                  {[]Entry{entry(1, "a", 0), entry(2, "b", 0)}, "cba", false, "nyy", false},
		"duplicates, one done":              {[]Entry{entry(1, "a", 0)}, "aa", false, "yn", false},
		"duplicates, the second done":       {[]Entry{entry(2, "a", 0)}, "aa", false, "ny", false},
		"duplicates, one done twice":        {[]Entry{entry(1, "a", 3), entry(1, "a", 0)}, "aa", false, "yn", false},
		"duplicates elsewhere":              {[]Entry{entry(7, "a", 0), entry(8, "a", 0)}, "aaa", false, "yyn", false},
		"nobody knows":                      {[]Entry{entry(1, "a", -1)}, "a", true, "n", false},
		"nobody knows, at most once":        {[]Entry{entry(1, "a", -1)}, "a", true, "y", true},
		"a failed one is not its duplicate": {[]Entry{entry(1, "a", 3)}, "ba", true, "nn", false},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			writeLog(t, path, false, c.log...)
			l, err := OpenLog(path, true)
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			var ids []string
			for _, letter := range c.jobs {
				ids = append(ids, id(string(letter)))
			}
			got := ""
			for _, done := range l.Done(ids, c.again, c.once) {
				got += map[bool]string{true: "y", false: "n"}[done]
			}
			if got != c.want {
				t.Errorf("done: %s, want %s", got, c.want)
			}
		})
	}
}

func TestForeignLogs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	gnu := "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n1\t:\t1795727699.529\t     0.006\t0\t10\t0\t0\techo a\n"
	if err := os.WriteFile(path, []byte(gnu), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenLog(path, true); err == nil || !strings.Contains(err.Error(), "no content hash") {
		t.Errorf("resuming a log of GNU parallel: %v", err)
	}
	writeLog(t, path, false, Entry{Seq: 1, Identity: id("a")})
	if b, err := os.ReadFile(path); err != nil || strings.Contains(string(b), "echo a") {
		t.Errorf("a new log keeps the old one: %q, %v", b, err)
	}
	// A truncated last line is ignored.
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("2\tx\t1"); err != nil {
		t.Fatal(err)
	}
	f.Close()
	writeLog(t, path, true, Entry{Seq: 2, Identity: id("b")})
	l, err := OpenLog(path, true)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if got := l.Done([]string{id("a"), id("b")}, false, false); !reflect.DeepEqual(got, []bool{true, true}) {
		t.Errorf("after a truncated line: %v", got)
	}
}

// TestHalt compares exit statuses with those of GNU parallel 20221122.
func TestHalt(t *testing.T) {
	for _, c := range []struct {
		halt   string
		tally  Tally
		halts  bool
		status int
	}{
		{"never", Tally{6, 3, 3, 5}, false, 3},
		{"never", Tally{300, 102, 3, 5}, false, 101},
		{"now,fail=1", Tally{6, 1, 1, 3}, true, 3},
		{"soon,fail=1", Tally{6, 0, 6, 0}, false, 0},
		{"2", Tally{6, 1, 1, 3}, true, 3},
		{"soon,fail=2", Tally{6, 2, 2, 4}, true, 2},
		{"soon,fail=50%", Tally{6, 2, 2, 4}, false, 2},
		{"soon,fail=50%", Tally{6, 3, 3, 5}, true, 50},
		{"soon,fail=30%", Tally{6, 2, 2, 4}, true, 34},
		{"soon,done=50%", Tally{4, 2, 0, 4}, true, 50},
		{"soon,done=1", Tally{4, 1, 0, 7}, true, 7},
		{"soon,done=1", Tally{4, 0, 1, 0}, true, 0},
		{"now,success=1", Tally{6, 1, 1, 3}, true, 0},
		{"now,success=2", Tally{6, 1, 1, 3}, false, 1},
		{"now,done=2", Tally{6, 1, 1, 3}, true, 1},
	} {
		h, err := ParseHalt(c.halt)
		if err != nil || h.Reached(c.tally) != c.halts || h.Status(c.tally) != c.status {
			t.Errorf("%s at %+v: halts %v with %d, %v; want %v with %d", c.halt, c.tally, h.Reached(c.tally), h.Status(c.tally), err, c.halts, c.status)
		}
	}
	for _, bad := range []string{"now", "soon,fail", "soon,fail=0", "later,fail=1", "now,fail=0%", "now,fail=101%", "now,fails=1", "now,fail=-1"} {
		if h, err := ParseHalt(bad); err == nil {
			t.Errorf("%q was accepted as %+v", bad, h)
		}
	}
}

func TestTagged(t *testing.T) {
	var out bytes.Buffer
	w := &Tagged{W: &out, Tag: "x"}
	for _, s := range []string{"a\nb", "c\n\nd", "\ne"} {
		if n, err := w.Write([]byte(s)); n != len(s) || err != nil {
			t.Errorf("wrote %d of %q, %v", n, s, err)
		}
	}
	if want := "x\ta\nx\tbc\nx\t\nx\td\nx\te"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}

// TestLongArgumentsStayApart checks that long arguments with a common prefix get distinct
// directories with valid names.
func TestLongArgumentsStayApart(t *testing.T) {
	a, b := fileName(strings.Repeat("x", 300)+"a"), fileName(strings.Repeat("x", 300)+"b")
	if a == b || len(a) != maxFileName || len(b) != maxFileName {
		t.Errorf("two arguments go to %s and %s", a, b)
	}
	if exact := strings.Repeat("x", maxFileName); fileName(exact) != exact {
		t.Errorf("a name that fits became %s", fileName(exact))
	}
}

func TestResultFiles(t *testing.T) {
	for _, c := range []struct {
		dir  string
		args []string
		want string
	}{
		{"res", []string{"0", `a/b c`}, `res/1/0/2/a\_b c/stdout`},
		{"res", []string{"", ".."}, `res/1/\z/2/\../stdout`},
		{"res", nil, "res/7/stdout"},
		{"r2/{1}x/", []string{"0"}, "r2/0x/stdout"},
		{"r2/{1}y", []string{"0"}, "r2/0y"},
	} {
		dir, err := Parse(c.dir, Syntax{})
		if err != nil {
			t.Fatal(err)
		}
		if got, _, _ := ResultFiles(dir, &Job{Seq: 7, Args: c.args}, nil); got != c.want {
			t.Errorf("%s of %q: %s, want %s", c.dir, c.args, got, c.want)
		}
	}
}
