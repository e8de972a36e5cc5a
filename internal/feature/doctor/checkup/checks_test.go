package checkup

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/feature/actors"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// expect pairs a check's output with the finding that it must contain.
type expect struct {
	got        []Finding
	level      Level
	text, hint string
}

func check(t *testing.T, cases map[string]expect) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			wantWorst(t, c.got, c.level)
			wantFinding(t, c.got, c.level, c.text, c.hint)
		})
	}
}

func TestClock(t *testing.T) {
	at := func(seconds ...float64) []Finding {
		var all []time.Duration
		for _, s := range seconds {
			all = append(all, time.Duration(s*float64(time.Second)))
		}
		return clock(noon, all)
	}
	check(t, map[string]expect{
		"no members":  {at(), OK, "no other member is available", ""},
		"good":        {at(-1, 0, 1), OK, "within 10ms of 3 members", ""},
		"one outlier": {at(0, 0, 1e6), OK, "within 10ms of 2 members; the clock differs on 1 other member", ""},
		"below":       {at(4.9, 4.9, 4.9), OK, "within 4.9s", ""},
		"behind":      {at(5, 6, 7), Warn, "6s behind that of most", "timedatectl"},
		"ahead":       {at(-29, -29, -29), Warn, "29s ahead of", "timedatectl"},
		"far behind":  {at(30, 30, 30), Bad, "30s behind", "set this machine's clock"},
		"two nodes":   {at(90), Bad, "one of the two is wrong", "check which"},
		"split":       {at(0, 100), OK, "within", ""},
	})
}

func TestCertificate(t *testing.T) {
	all := protocol.AllRoles()
	check(t, map[string]expect{
		"good":       {certificate(noon.Add(expiryWarning), all, noon), OK, "valid until 2026-01-16, for all roles", ""},
		"renews":     {certificate(protocol.Never(), all, noon), OK, "renews itself, for all roles", ""},
		"ends soon":  {certificate(noon.Add(expiryWarning-time.Second), all, noon), Warn, "expires in 13 days", "meshnode invite"},
		"ends today": {certificate(noon.Add(90*time.Minute), all, noon), Warn, "expires in 90 minutes", "new --dir"},
		"ended":      {certificate(noon, nil, noon), Bad, "expired on 2026-01-02", "new --dir"},
		"lacks a role": {
			certificate(noon.Add(2*expiryWarning), []string{protocol.RoleStore, protocol.RoleWork}, noon), OK, "may not submit jobs or invite others", "",
		},
	})
	expired := alive("old")
	expired.Expired = true
	check(t, map[string]expect{"a member's": {
		members(mesh.Health{Contacts: []mesh.Contact{expired, alive("a")}}), Warn, "the certificate has expired on 1 other member: old", "meshnode invite",
	}})
	if got := members(mesh.Health{Contacts: []mesh.Contact{alive("a")}}); got != nil {
		t.Errorf("%s", list(got))
	}
}

func TestIdentities(t *testing.T) {
	duplicate := api.Twin{Name: "copy", Addrs: []string{"/ip4/10.0.0.7/tcp/4001/p2p/x"}}
	check(t, map[string]expect{
		"own":       {identities(mesh.Health{Twin: &duplicate}), Bad, `identity, "copy" at /ip4/10.0.0.7/tcp/4001`, "in a new directory"},
		"its peers": {peers(mesh.Health{Twin: &duplicate, Contacts: []mesh.Contact{dead("b", nil)}}, noon), Warn, "go to the other node", "stop the duplicate"},
		"a member":  {identities(mesh.Health{Twins: map[peer.ID][]api.Twin{"a": {duplicate, {Name: "b"}}}}), Warn, `and "b"`, "in a new directory"},
	})
	if got := identities(mesh.Health{}); got != nil {
		t.Errorf("%s", list(got))
	}
}

func TestVersions(t *testing.T) {
	other, foreign, gone := alive("b"), alive("c"), dead("d", nil)
	other.Version, foreign.Version, foreign.Foreign, gone.Version = "v2", "v9", true, "v3"
	of := func(all ...mesh.Contact) []Finding { return versions(mesh.Health{Contacts: all}, "v1") }
	check(t, map[string]expect{
		"same":    {of(alive("a"), gone), OK, "v1; no live member", ""},
		"another": {of(alive("a"), other), Warn, "b (", "install the same"},
		"foreign": {of(other, foreign), Bad, "c (", "all machines"},
	})
}

func TestDiskAndFiles(t *testing.T) {
	roomy := disk.Space{Free: 50 << 30, Total: 100 << 30}
	check(t, map[string]expect{
		"good": {
			space(Store{Dir: "d", Disk: roomy, Blocks: 3, Bytes: 1 << 30}), OK,
			"50.0 GiB of 100.0 GiB free; the store holds 1.0 GiB in 3 blocks, 1.0 % of the disk", "",
		},
		"low":  {space(Store{Dir: "d", Disk: disk.Space{Free: lowSpace - 1, Total: 1 << 40}}), Warn, "of 1.0 TiB free in d", "free some space"},
		"full": {space(Store{Dir: "d", Disk: roomy, Full: errors.New("the disk is full")}), Bad, "the disk is full", "free some space"},
		"no space": {
			space(Store{Dir: "d", Disk: roomy, Err: &os.PathError{Op: "write", Path: "d/x", Err: syscall.ENOSPC}}), Bad, "the disk is full", "free some space",
		},
		"read-only": {space(Store{Dir: "d", Disk: roomy, Err: errors.New("read-only file system")}), Bad, "read-only", "make d writable"},
		"unknown":   {space(Store{Dir: "d"}), OK, "d is writable", ""},
		"files":     {files(Store{Files: 1024, Need: 896}), OK, "limit is 1024", ""},
		"few files": {files(Store{Files: 256, Need: 896}), Warn, "limit is 256, but the node may need 896", "ulimit -n 896"},
	})
	if got := files(Store{Need: 896}); got != nil {
		t.Errorf("%s", list(got))
	}
}

func TestResources(t *testing.T) {
	check(t, map[string]expect{
		"slots":            {slots(Resources{Slots: 4, Cores: 4}), OK, "4 slots on 4 cores", ""},
		"too many":         {slots(Resources{Slots: 5, Cores: 4}), Warn, "5 slots on 4 cores", "--slots 4"},
		"a quota":          {slots(Resources{Slots: 4, Cores: 4, Group: cgroup.Limits{Cores: 1.5}}), Warn, "the 1.5 cores", "--slots 1"},
		"fractional quota": {slots(Resources{Slots: 2, Cores: 4, Group: cgroup.Limits{Cores: 1.5}}), OK, "2 slots", ""},
		"a tiny quota":     {slots(Resources{Slots: 2, Cores: 4, Group: cgroup.Limits{Cores: 0.2}}), Warn, "0.2 cores", "--slots 1"},
		"memory":           {memory(Resources{Promised: 1 << 30, Memory: 1 << 30}), OK, "reserve 1.0 GiB; the machine has 1.0 GiB", ""},
		"too much":         {memory(Resources{Promised: 2 << 30, Memory: 1 << 30}), Warn, "the machine has 1.0 GiB", "--task-memory 1024MiB"},
		"cgroup limit": {
			memory(Resources{Promised: 1 << 30, Memory: 1 << 30, Group: cgroup.Limits{Memory: 1 << 29}}),
			Warn, "its cgroup allows 512.0 MiB", "--task-memory 512MiB",
		},
		"unknown memory": {memory(Resources{Promised: 1 << 30}), OK, "is unknown", ""},
	})
}

func TestSandbox(t *testing.T) {
	held := subprocess.Guards{Nice: 10, DieWithNode: true}
	landlock := sandbox.Layers{Landlock: 4, Supervisor: true, NoNamespaces: "set this"}
	lent := confinement(&sandbox.Description{Layers: landlock, Readable: []string{"/etc", "/usr", strings.Repeat("/long", 20)}, Hidden: 2})
	closed := confinement(&sandbox.Description{Closed: []sandbox.Closed{{Program: "/b/x", Needs: "/b"}, {Program: "/b/y", Needs: "/b"}}})
	check(t, map[string]expect{
		"wasm":      {isolation(false, held), OK, "(nice 10); it exits with the node", ""},
		"exec":      {isolation(true, held), Warn, "all rights of the user", "--allow-exec"},
		"not Linux": {isolation(false, subprocess.Guards{Nice: 10}), OK, "keep running after the node is killed", ""},
		"layers":    {kernel(landlock, nil), OK, "Landlock version 4, seccomp with a supervisor", ""},
		"no layer":  {kernel(sandbox.Layers{}, errors.New("too old")), OK, "not available: too old", ""},
		"paths":     {lent, OK, "commands can read /etc /usr", ""},
		"long path": {lent, OK, "commands can read /long/", ""},
		"hidden":    {lent, OK, "hides 2 private paths inside", ""},
		"gaps":      {lent, OK, "(set this)", ""},
		"programs":  {closed, Warn, "cannot run in the sandbox: /b/x, /b/y", "--sandbox-read /b"},
	})
}

func TestJobsAndRejections(t *testing.T) {
	var many []Waiting
	for i := range maxWaiting + 3 {
		many = append(many, Waiting{Job: protocol.NewCID(protocol.CodecRaw, fmt.Append(nil, i)), Name: "words", Why: "no live node has the label gpu"})
	}
	check(t, map[string]expect{
		"no job waiting": {jobs(nil), OK, "no job is waiting", ""},
		"one waiting":    {jobs(many[:1]), Warn, "is waiting: no live node has the label gpu", "with: meshnode job explain " + many[0].Job.String()},
		"many waiting":   {jobs(many), Warn, "and 3 more jobs", "job ls"},
		"a flood": {
			refused(map[string]int64{"malformed": 60, "bad_signature": 40}), Warn,
			"100 messages from other members were rejected since this node started: 60 malformed, 40 bad signature", "log",
		},
		"worst first": {refused(map[string]int64{"malformed": 1, "bad_signature": 400}), Warn, "400 bad signature, 1 malformed", ""},
	})
	me, a := peer.ID("me"), alive("a")
	f := Facts{
		Self: me, Mesh: mesh.Health{Contacts: []mesh.Contact{a}},
		Waiting: []Waiting{{Why: "node " + me.String() + ": too small; node " + a.ID.String() + ": it lacks x"}},
	}
	if got := f.waitingWithNames()[0].Why; got != "this node: too small; node "+memberLabel("a", a.ID)+": it lacks x" {
		t.Error(got)
	}
	for _, few := range []map[string]int64{nil, {"malformed": refusedThreshold - 1}, {"unknown_job": 1e6, "malformed": 3}} {
		if got := refused(few); got != nil {
			t.Errorf("%v: %s", few, list(got))
		}
	}
	if got := jobs(many); len(got) != maxWaiting+1 {
		t.Errorf("%d lines", len(got))
	}
}

func TestOutages(t *testing.T) {
	a := alive("a")
	health := mesh.Health{Contacts: []mesh.Contact{a}}
	many := slices.Repeat([]actors.Outage{{Name: "c", Replicas: 2, Silent: []peer.ID{a.ID}}}, maxWaiting+2)
	check(t, map[string]expect{
		"one":  {outages(many[:1], health), Bad, "1 of 2 replicas respond", "start or reconnect " + memberLabel("a", a.ID)},
		"many": {outages(many, health), Bad, "and 2 more durable actors", "job ls"},
	})
}

func TestMissingFeaturesAreWarnings(t *testing.T) {
	cause := errors.New("the cause")
	for _, runsCommands := range []bool{false, true} {
		facts := Facts{Exec: runsCommands, NoMounts: cause, NoImages: cause, NoRankNetwork: cause, NoCgroups: cause}
		var got, want []string
		for _, f := range facts.Findings() {
			if strings.Contains(f.Text, cause.Error()) {
				got = append(got, string(f.Level)+" "+f.Check)
			}
		}
		if runsCommands {
			want = []string{"warn limits", "warn mounts", "warn ranks", "warn images"}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
