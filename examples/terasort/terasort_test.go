//go:build e2e

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

func TestMain(m *testing.M) {
	node.ServeChild()
	os.Exit(m.Run())
}

// TestTeraSort generates records, sorts them as "meshnode sort" does while a node is killed, and
// validates the output.
func TestTeraSort(t *testing.T) {
	for _, skew := range []bool{false, true} {
		t.Run(fmt.Sprintf("skew %v", skew), func(t *testing.T) {
			testnet.Run(t, testnet.Config{Nodes: 3, Slots: 2}, func(t *testing.T, net *testnet.Net) { sortOn(t, net, skew) })
		})
	}
}

func sortOn(t *testing.T, net *testnet.Net, skew bool) {
	const count, partitions = 100_000, 4
	dir := t.TempDir()
	in, out := filepath.Join(dir, "in"), filepath.Join(dir, "out")
	var summary bytes.Buffer
	if err := gen([]string{"-seed", "7", fmt.Sprintf("-skew=%v", skew), "-o", in, fmt.Sprint(count)}, nil, &summary); err != nil {
		t.Fatal(err)
	}
	stages, err := flow.SortFixed(flow.Sorting{
		Name: "sort", Source: node.StageSpec{Inputs: []string{in}, Split: 500_000}, Partitions: partitions, Bytes: count * Size,
	}, sortkey.Fixed{Size: Size, Length: KeySize})
	if err != nil {
		t.Fatal(err)
	}
	job, err := net.Node(0).Submit(t.Context(), node.JobSpec{Stages: stages}, nil)
	if err != nil {
		t.Fatal(err)
	}
	net.Kill(2)
	if st, err := net.Node(1).Wait(t.Context(), job, nil); err != nil || st.State == protocol.StateFailed {
		t.Fatalf("%v: %s", err, st.Error)
	}
	if _, err := net.Node(1).ResultParts(t.Context(), job, out); err != nil {
		t.Fatal(err)
	}
	report, err := Validate([]string{out})
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("%d records, sum of CRC32 %x\n", report.Records, report.Sum); report.Records != count || want != summary.String() {
		t.Errorf("validated %s, but generated %s", report, &summary)
	}
	if report.Files != partitions || skew != (report.Duplicates > count/50) {
		t.Errorf("%s", report)
	}
	checkBalanced(t, out)
}

// checkBalanced checks that no partition is much larger than the average.
func checkBalanced(t *testing.T, out string) {
	parts, err := filepath.Glob(filepath.Join(out, "part-*"))
	if err != nil {
		t.Fatal(err)
	}
	var sizes []int64
	var sum, most int64
	for _, part := range parts {
		info, err := os.Stat(part)
		if err != nil {
			t.Fatal(err)
		}
		sizes, sum, most = append(sizes, info.Size()), sum+info.Size(), max(most, info.Size())
	}
	if most*int64(len(parts)) > sum/2*3 {
		t.Errorf("the parts have %d bytes", sizes)
	}
}

func TestValidateFindsFaults(t *testing.T) {
	dir := t.TempDir()
	var one, two [Size]byte
	g := Generator{Seed: 1}
	g.Record(&one, 0)
	g.Record(&two, 1)
	if bytes.Compare(one[:KeySize], two[:KeySize]) > 0 {
		one, two = two, one
	}
	for _, c := range []struct{ name, text, want string }{
		{"order", string(two[:]) + string(one[:]), "is out of order"},
		{"cut", string(one[:]) + string(two[:50]), "unexpected EOF"},
		{"good", string(one[:]) + string(two[:]), ""},
	} {
		path := filepath.Join(dir, c.name)
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Validate([]string{path})
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
	good := filepath.Join(dir, "good")
	if _, err := Validate([]string{good, good}); err == nil {
		t.Error("no error for files that are out of order")
	}
}

// TestRecordsDoNotDependOnRanges checks that separately generated ranges equal the whole.
func TestRecordsDoNotDependOnRanges(t *testing.T) {
	generate := func(args ...string) string {
		var out bytes.Buffer
		if err := run(append([]string{"gen"}, args...), &out, &bytes.Buffer{}); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	if all := generate("-skew", "30"); all != generate("-skew", "10")+generate("-skew", "-first", "10", "20") {
		t.Error("ranges differ")
	}
	if generate("-seed", "1", "10") == generate("-seed", "2", "10") {
		t.Error("seeds make no difference")
	}
}
