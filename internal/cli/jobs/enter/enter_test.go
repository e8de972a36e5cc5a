package enter

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestParsePorts(t *testing.T) {
	for text, want := range map[string]Ports{
		"8888":            {Remote: 8888},
		"9000:8888":       {"127.0.0.1:9000", 8888},
		"0:8888":          {"127.0.0.1:0", 8888},
		"0.0.0.0:9000:80": {"0.0.0.0:9000", 80},
		"[::1]:9000:80":   {"[::1]:9000", 80},

		"": {}, "0": {}, "65536": {}, "-1": {}, "http": {}, ":80": {}, "80:": {}, ":9000:80": {}, "host:80": {}, "::1:9000:80": {},
	} {
		if got, err := ParsePorts(text); got != want || (err == nil) != (want != Ports{}) {
			t.Errorf("%q: got %+v and %v, want %+v", text, got, err, want)
		}
	}
}

func TestSharesPorts(t *testing.T) {
	own := []net.Addr{&net.IPNet{IP: net.IPv4(192, 0, 2, 7), Mask: net.CIDRMask(24, 32)}}
	const local, here, there = "/ip4/127.0.0.1/tcp/1", "/ip4/192.0.2.7/tcp/1", "/ip4/192.0.2.70/tcp/1"
	for _, c := range []struct {
		peer api.Peer
		want bool
	}{
		{api.Peer{Self: true, Addrs: []string{there}}, true},
		{api.Peer{Addrs: []string{local}}, true},
		{api.Peer{Addrs: []string{there, here}}, true},
		{api.Peer{Addrs: []string{local, there}}, false},
		{api.Peer{Addrs: []string{here + "/p2p/RELAY/p2p-circuit"}}, false},
		{api.Peer{Self: true, Sandbox: true}, true}, // with Landlock alone
		{api.Peer{Self: true, Sandbox: true, Capabilities: []string{protocol.LabelImages}}, false},
		{api.Peer{Self: true, Sandbox: true, Capabilities: []string{protocol.LabelRankNetwork}}, false},
		{api.Peer{Self: true, Sandbox: true, SandboxNetwork: true, Capabilities: []string{protocol.LabelImages}}, true},
	} {
		if got := sharesPorts(c.peer, own); got != c.want {
			t.Errorf("%+v: got %t", c.peer, got)
		}
	}
}

func TestEscapeFilter(t *testing.T) {
	for typed, want := range map[string]string{
		"~.":        "LEFT",
		"ls\r~.ls":  "ls\rLEFT",
		"cd ~.":     "cd ~.",
		"~~.":       "~.",
		"~/bin\r":   "~/bin\r",
		"~\r~.":     "~\rLEFT",
		"a\n~~~.\r": "a\n~~.\r",
	} {
		var filter escapeFilter
		got := ""
		for i := range len(typed) {
			keys, leaves := filter.apply([]byte{typed[i]})
			got += string(keys)
			if leaves {
				got += "LEFT"
				break
			}
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
}

func TestLeavingAStuckSession(t *testing.T) {
	unread, stuck := io.Pipe()
	defer unread.Close()
	keyboard := strings.NewReader("anyone there?\r~.rest")
	if err := sendKeys(stuck, iotest.OneByteReader(keyboard)); !errors.Is(err, ErrLeft) || keyboard.Len() != len("rest") {
		t.Errorf("got %v, with %d keys unread", err, keyboard.Len())
	}
}

func TestOpenSSHConfigQuotesPaths(t *testing.T) {
	config, err := OpenSSHConfig("/opt/my tools/meshnode", "/srv/it's 100%h $(x)")
	if want := `ProxyCommand '/opt/my tools/meshnode' --dir '/srv/it'\''s 100%%h $(x)' ssh`; err != nil || !strings.Contains(config, want) {
		t.Errorf("got %v and\n%s", err, config)
	}
	if _, err := OpenSSHConfig("/bin/meshnode", "/srv/a\nHost *"); err == nil {
		t.Error("a directory with a newline was accepted")
	}
}

func TestParseHost(t *testing.T) {
	for host, want := range map[string]api.TaskRef{
		"train.py.mesh": {Job: "train.py"},
		"Sweep+17.mesh": {Job: "Sweep", Task: "17"},
		"c++.mesh":      {Job: "c++"},
		"ada/lab.mesh":  {Job: "ada/lab"},
	} {
		if got := ParseHost(host); got != want {
			t.Errorf("%s: got %+v, want %+v", host, got, want)
		}
	}
}
