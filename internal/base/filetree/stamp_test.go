package filetree

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestSettledStampShowsAnEditThatKeepsSizeAndTime(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	write := func(text string) Stamp {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(name, time.Unix(1, 0), time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
		info, err := os.Lstat(name)
		if err != nil {
			t.Fatal(err)
		}
		return StampOf(info)
	}

	before := write("old")
	for !before.SettledAt(time.Now()) {
		time.Sleep(Tick)
	}
	if after := write("new"); after == before {
		t.Errorf("the stamp is still %+v", after)
	}
}

func TestSettledAt(t *testing.T) {
	whole := time.Unix(1000, 0)
	fine := whole.Add(time.Microsecond)
	for _, c := range []struct {
		changed time.Time
		age     time.Duration
		want    bool
	}{
		{fine, -time.Hour, false},
		{fine, Tick, false},
		{fine, 2 * Tick, true},
		{whole, time.Second, false},
		{whole, 3 * time.Second, true},
	} {
		if got := (Stamp{Changed: c.changed.UnixNano()}).SettledAt(c.changed.Add(c.age)); got != c.want {
			t.Errorf("a change at %s is settled after %s: %t, want %t", c.changed, c.age, got, c.want)
		}
	}
}
