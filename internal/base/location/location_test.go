package location

import (
	"strings"
	"testing"
)

func TestScheme(t *testing.T) {
	for name, want := range map[string]string{
		"s3://b/k": "s3", "HTTPS://h": "https", "git+ssh://h/r": "git+ssh", "file:///a": "file", "x://": "x",
		"./x://y": "", "/x://y": "", "a/x://y": "", "x:/y": "", "x:y": "", "://y": "", "3x://y": "", "": "", "exec:curl http://h": "",
	} {
		if got := Scheme(name); got != want {
			t.Errorf("Scheme(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestRedact(t *testing.T) {
	for name, want := range map[string]string{
		"https://h/a?sig=secret":         "https://h/a",
		"https://h:8/a@2#secret":         "https://h:8/a@2",
		"https://h?sig=a@secret":         "https://h",
		"https://user:secret@h/a":        "https://h/a",
		"https://secret@[::1]:8/a":       "https://[::1]:8/a",
		"https://[::1]:8/a@2":            "https://[::1]:8/a@2",
		"s3://key:se/cr?et@bucket/a":     "s3://bucket/a",
		"https://u:secret@h/a?to=secret": "https://h/a",
		"a?b@c":                          "a?b@c",
	} {
		if got := Redact(name); got != want {
			t.Errorf("Redact(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestCheck(t *testing.T) {
	for _, name := range []string{"a", "./gs://b", "mesh://a"} {
		if err := Check(name, "mesh"); err != nil {
			t.Error(err)
		}
	}
	err := Check("gs://u:secret@b/k?secret", "mesh")
	if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), "a local path or mesh://") {
		t.Errorf("got %v", err)
	}
}
