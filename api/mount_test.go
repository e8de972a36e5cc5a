package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestParseMount(t *testing.T) {
	for text, want := range map[string]protocol.Mount{
		"mesh:/a:/b":          {Path: "/a", Target: "/b"},
		"mesh:/:/b/:ro":       {Path: "/", Target: "/b"},
		"mesh:/a/../c/:/b:rw": {Path: "/c", Target: "/b", Writable: true},
		"mesh:/12:30:/b":      {Path: "/12:30", Target: "/b"},
	} {
		got, err := ParseMount(text)
		if again, _ := ParseMount(got.String()); err != nil || got != want || again != want {
			t.Errorf("%s: got %+v and %+v, %v; want %+v", text, got, again, err, want)
		}
	}
	for _, text := range []string{"", "/a:/b", "mesh:/a", "mesh:/a:rw", "mesh:a:/b", "mesh:/a:b", "mesh:/a:/b:w", "mesh:/a:/b:ro:rw"} {
		if got, err := ParseMount(text); err == nil {
			t.Errorf("%q was accepted as %+v", text, got)
		}
	}
}

func TestCheckMounts(t *testing.T) {
	at := func(targets ...string) (mounts []protocol.Mount) {
		for _, target := range targets {
			mounts = append(mounts, protocol.Mount{Path: "/a", Target: target})
		}
		return mounts
	}
	var most []protocol.Mount
	for i := range protocol.MaxMounts {
		most = append(most, at(fmt.Sprint("/usr/local/data", i))...)
	}
	if err := CheckMounts(most); err != nil {
		t.Error(err)
	}
	for _, c := range []struct {
		mounts []protocol.Mount
		say    string
	}{
		{slices.Concat(most, at("/more")), "at most 8 mounts"},
		{at("/b", "/b"), "overlap"},
		{at("/b/c", "/b"), "overlap"},
		{at("/"), "system's files"},
		{at("/proc/self"), "system's files"},
		{at("/b/../proc"), "clean"},
		{at("/b\x00"), "clean"},
		{[]protocol.Mount{{Path: "a", Target: "/b"}}, "absolute"},
	} {
		if err := CheckMounts(c.mounts); err == nil || !strings.Contains(err.Error(), c.say) {
			t.Errorf("%v: got %v, want %q", c.mounts, err, c.say)
		}
	}
}
