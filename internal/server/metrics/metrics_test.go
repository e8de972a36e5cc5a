package metrics

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/meshnode/meshnode/api"
)

// TestOutputParses checks that the output parses, even if the node name needs escaping.
func TestOutputParses(t *testing.T) {
	name := "a \"b\"\n\\{<script>\u202e"
	s := Snapshot{
		Status: api.Status{
			Name: name, Running: 2, Full: "the disk is full", Sent: map[string]int64{"offer": 7},
			Refused: map[string]int64{string(api.RefusedJob): 6},
			Traffic: map[string]api.Traffic{"/x/1": {ReceivedBytes: 3, SentBytes: 4}},
		},
		Peers: []api.Peer{{Self: true, State: api.Alive, FreeDisk: 1 << 40}, {State: api.Alive}, {State: api.Dead}},
		Short: &api.Short{Roots: 5},
	}
	var text bytes.Buffer
	if err := Write(&text, s); err != nil {
		t.Fatal(err)
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(&text)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for family, f := range families {
		for _, m := range f.Metric {
			key := family
			for _, l := range m.Label {
				if family != "meshnode_info" {
					key += " " + l.GetValue()
				} else if l.GetName() == "name" && l.GetValue() != name {
					t.Errorf("the name is %q", l.GetValue())
				}
			}
			got[key] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	for key, want := range map[string]float64{
		"meshnode_info": 1, "meshnode_tasks_running": 2, "meshnode_disk_full": 1, "meshnode_disk_free_bytes": 1 << 40,
		"meshnode_members alive": 2, "meshnode_members dead": 1, "meshnode_members suspect": 0,
		"meshnode_refused_total unknown_job": 6, "meshnode_refused_total malformed": 0,
		"meshnode_messages_sent_total offer": 7, "meshnode_stream_bytes_total /x/1 received": 3,
		"meshnode_stream_bytes_total /x/1 sent": 4, "meshnode_too_few_copies files": 5, "meshnode_too_few_copies results": 0,
	} {
		if v, there := got[key]; !there || v != want {
			t.Errorf("%s is %v (%v), want %v", key, v, there, want)
		}
	}
}

// TestSeriesStartAtZero compares the series of a new node with the constants that package api declares.
func TestSeriesStartAtZero(t *testing.T) {
	var text strings.Builder
	if err := Write(&text, Snapshot{}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ file, kind, series string }{
		{"peer.go", "PeerState", "meshnode_members{state="},
		{"refusal.go", "Refusal", "meshnode_refused_total{cause="},
	} {
		source, err := os.ReadFile("../../../api/" + c.file)
		if err != nil {
			t.Fatal(err)
		}
		constants := regexp.MustCompile(c.kind+` = ("\w+")`).FindAllStringSubmatch(string(source), -1)
		if len(constants) == 0 {
			t.Errorf("%s declares no %s", c.file, c.kind)
		}
		for _, constant := range constants {
			if want := c.series + constant[1] + "} 0\n"; !strings.Contains(text.String(), want) {
				t.Errorf("the metrics lack %q", want)
			}
		}
	}
}

// TestProcessMetrics checks that scrapers keep the unlabeled series, and that the textfile differs
// only in a label that separates it from node_exporter's own.
func TestProcessMetrics(t *testing.T) {
	const (
		help    = "# HELP process_resident_memory_bytes Resident memory size in bytes.\n" // as in node_exporter
		plain   = "\nprocess_resident_memory_bytes 4096\n"
		labeled = "\nprocess_resident_memory_bytes{process=\"meshnode\"} 4096\n"
	)
	s := Snapshot{Status: api.Status{RSSBytes: 4096}}
	var scraped, textfile strings.Builder
	if err := Write(&scraped, s); err != nil {
		t.Fatal(err)
	}
	if err := WriteTextfile(&textfile, s); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(scraped.String(), plain) || !strings.Contains(scraped.String(), help) {
		t.Errorf("Write lacks %q or %q:\n%s", plain, help, &scraped)
	}
	if want := strings.Replace(scraped.String(), plain, labeled, 1); textfile.String() != want {
		t.Errorf("WriteTextfile wrote\n%s\nwant\n%s", &textfile, want)
	}
	for line := range strings.Lines(textfile.String()) {
		if !strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "meshnode_") && !strings.Contains(line, `process="meshnode"`) {
			t.Errorf("the series %q may collide with one of node_exporter", line)
		}
	}
}
