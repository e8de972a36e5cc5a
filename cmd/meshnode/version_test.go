package main

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionNamesCommit(t *testing.T) {
	clone := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}, {Key: "vcs.modified", Value: "true"}}
	for want, info := range map[string]*debug.BuildInfo{
		"0123456789ab with uncommitted changes": {Settings: clone},
		"ba9876543210":                          {Main: debug.Module{Version: "v0.0.0-20260102030405-ba9876543210"}},
		"":                                      nil,
	} {
		text := buildOf(info).String()
		if _, got, _ := strings.Cut(text, " commit "); got != want {
			t.Errorf("%q names the commit %q, want %q", text, got, want)
		}
	}
}
